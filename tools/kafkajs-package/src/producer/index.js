/** OpenTelemetry and Datadog wrap this factory, and read the cluster id through `options.cluster`. */
const { createProducer } = require('../../dist/internal.js')
const createSender = require('./messageProducer')

module.exports = (options) => createProducer(options, { createSender })
