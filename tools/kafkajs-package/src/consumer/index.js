/** OpenTelemetry and Datadog wrap this factory. Sentry rewrites the function named `run`. */
const { createConsumer } = require('../../dist/internal.js')
const Runner = require('./runner')

module.exports = (options) => {
  const consumer = createConsumer(options, { wrapHandlers: (handlers) => new Runner(handlers) })
  const run = (config) => {
    return consumer.run(config)
  }
  return { ...consumer, run }
}
