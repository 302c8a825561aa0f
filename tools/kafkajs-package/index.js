/**
 * Sluice's replacement for kafkajs. The implementation is in dist/.
 *
 * Tracers patch kafkajs by path, and applications import some of its files. So src/ has a thin file at each such path.
 */
const Kafka = require('./src')

// Node.js finds the names for `import` by scanning for this form.
module.exports = { ...require('./dist/api.js'), Kafka }
