/** The error responses of share partitions and the share coordinator. */
import { shareErrorResponse } from '../../../broker/handlers/share/acknowledge.ts'
import { stateErrorResponse } from '../../../broker/handlers/share/share-group-state.ts'
import { deleteShareGroupState } from '../../../protocol/messages/delete-share-group-state.ts'
import { initializeShareGroupState } from '../../../protocol/messages/initialize-share-group-state.ts'
import { readShareGroupState } from '../../../protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../protocol/messages/read-share-group-state-summary.ts'
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import { writeShareGroupState } from '../../../protocol/messages/write-share-group-state.ts'
import { responder } from './responder.ts'

export const shareResponders = {
  ShareFetch: responder(shareFetch, shareErrorResponse),
  ShareAcknowledge: responder(shareAcknowledge, shareErrorResponse),
  InitializeShareGroupState: responder(initializeShareGroupState, stateErrorResponse),
  ReadShareGroupState: responder(readShareGroupState, stateErrorResponse),
  WriteShareGroupState: responder(writeShareGroupState, stateErrorResponse),
  DeleteShareGroupState: responder(deleteShareGroupState, stateErrorResponse),
  ReadShareGroupStateSummary: responder(readShareGroupStateSummary, stateErrorResponse),
}
