/**
 * Importing this ends kafkajs's idle loop, in which each connection checks its empty queue every millisecond. The loop sends
 * nothing. But with dozens of members it saturates two cores, and the starved brokers then elect new coordinators.
 */
import RequestQueue from 'kafkajs/src/network/requestQueue/index.js'

const { scheduleCheckPendingRequests } = RequestQueue.prototype

RequestQueue.prototype.scheduleCheckPendingRequests = function () {
  if (this.pending.length > 0) scheduleCheckPendingRequests.call(this)
}
