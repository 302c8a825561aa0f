/** Validates the member id and instance id of a request. */
import { errorCode } from '../../protocol/errors.ts'
import type { ClassicGroup, Member } from './classic-group.ts'

/**
 * Returns the member, UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if a newer incarnation has replaced it
 * (KIP-345).
 */
export function memberOf(
  group: ClassicGroup | undefined,
  memberId: string,
  instanceId: string | null,
): Member | number {
  if (group === undefined) return errorCode.UNKNOWN_MEMBER_ID
  if (instanceId !== null) {
    const current = group.instances.get(instanceId)
    if (current === undefined) return errorCode.UNKNOWN_MEMBER_ID
    if (current !== memberId) return errorCode.FENCED_INSTANCE_ID
  }
  return group.members.get(memberId) ?? errorCode.UNKNOWN_MEMBER_ID
}
