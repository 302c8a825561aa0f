/**
 * WriteTxnMarkers (27), versions 1–2: from a transaction coordinator, or from a tool that aborts a hanging transaction
 * (KIP-664). Responds when the markers have committed, with the results in request order.
 */
import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import { writeTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import { writeAllMarkers } from '../coordinators/transactions/marker-writer.ts'
import { dependsOn, needsCluster, publicAccess } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, continueAfter, serve } from './common/handler.ts'

/** Coordinators have CLUSTER_ACTION. An operator who aborts a hanging transaction needs only ALTER. */
const access: AccessTo<typeof writeTxnMarkers> = dependsOn((_request, permissions) =>
  permissions.allows('ALTER', 'Cluster', CLUSTER_NAME)
    ? publicAccess()
    : needsCluster('CLUSTER_ACTION', errorResponses.WriteTxnMarkers),
)

export const writeTxnMarkersHandler = serve(writeTxnMarkers, access, (request, call) => {
  const results = writeAllMarkers(call.broker, request.markers)
  continueAfter(call, results, (markers) => call.reply({ markers }))
})
