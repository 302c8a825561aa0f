/** Instana wraps this class, and replaces the handlers in its argument. The consumer calls those that arrive here. */
module.exports = class Runner {
  constructor({ eachMessage, eachBatch }) {
    this.eachMessage = eachMessage
    this.eachBatch = eachBatch
  }
}
