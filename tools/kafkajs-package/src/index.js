/**
 * Datadog subclasses this export, and OpenTelemetry wraps its methods. New Relic rewrites the constructor of a class named
 * `Client`, which in kafkajs has no base class.
 */
const {
  adminOptions,
  attachContext,
  CONTEXT,
  consumerOptions,
  createAdmin,
  producerOptions,
} = require('../dist/internal.js')
const createConsumer = require('./consumer')
const createProducer = require('./producer')

module.exports = class Client {
  constructor(config) {
    attachContext(this, config)
  }

  producer(config) {
    return createProducer(producerOptions(this[CONTEXT], config))
  }

  consumer(config) {
    return createConsumer(consumerOptions(this[CONTEXT], config))
  }

  admin(config) {
    return createAdmin(adminOptions(this[CONTEXT], config))
  }

  logger() {
    return this[CONTEXT].logger
  }
}
