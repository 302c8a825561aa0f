/** Instana wraps this factory. Sentry rewrites the function named `sendBatch`, which each send must pass exactly once. */
const { createSender } = require('../../dist/internal.js')

module.exports = (deliver) => {
  const sendBatch = (batch) => {
    return deliver(batch)
  }
  return createSender(sendBatch)
}
