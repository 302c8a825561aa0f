/**
 * Applications patch these methods to stop kafkajs's idle timer from spinning. This client has no such timer and never uses
 * the class, which only lets those patches load.
 */
module.exports = class RequestQueue {
  checkPendingRequests() {}
  scheduleCheckPendingRequests() {}
}
