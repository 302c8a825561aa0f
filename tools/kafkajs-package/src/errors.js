/** Applications import the error classes from this file, and two predicates that the package's root lacks. */
const { KafkaJSError } = require('../dist/errors.js')
const { isRebalancing } = require('../dist/internal.js')

const isKafkaJSError = (error) => error instanceof KafkaJSError

module.exports = { ...require('../dist/errors.js'), isRebalancing, isKafkaJSError }
