/** UnregisterController (94): unregisters a controller. */
import { int16, int32, string } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const unregisterController = api({
  key: 94,
  name: 'UnregisterController',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker', 'controller'],
  request: { controllerId: int32() },
  response: { throttleTimeMs: int32(), errorCode: int16(), errorMessage: string({ nullable: true }) },
})
