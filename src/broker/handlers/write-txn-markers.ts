/**
 * WriteTxnMarkers (27), versions 1–2: from a transaction coordinator, or from a tool that aborts a hanging transaction
 * (KIP-664). Responds when the markers have committed, with the results in request order.
 */
import { writeTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import { writeMarkers } from '../coordinators/transactions/marker-writer.ts'
import { continueAfter, serve } from './common/handler.ts'

export const writeTxnMarkersHandler = serve(writeTxnMarkers, (request, call) => {
  const results = Promise.all(request.markers.map((entry) => writeMarkers(call.broker, entry)))
  continueAfter(call, results, (markers) => call.reply({ markers }))
})
