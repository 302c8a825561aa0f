/** Patches the thin files as tracers do, sends and consumes three records, and prints the calls that the patches saw. */
const Module = require('node:module')

const calls = []
globalThis.record = (call) => calls.push(call)

const compile = Module.prototype._compile
Module.prototype._compile = function (source, file, ...rest) {
  const rewritten = source.replace(/const (sendBatch|run) = \(\w+\) => \{/, '$& record("$1");')
  return compile.call(this, file.includes('/kafkajs/src/') ? rewritten : source, file, ...rest)
}

function patch(path, wrap) {
  const file = require.resolve(`kafkajs/src/${path}`)
  const wrapped = wrap(require(file))
  require.cache[file].exports = wrapped
}

patch(
  'consumer/runner.js',
  (Runner) =>
    class extends Runner {
      constructor(options) {
        const { eachMessage } = options
        options.eachMessage = (payload) => {
          calls.push(`eachMessage ${payload.message.value}`)
          return eachMessage(payload)
        }
        super(options)
      }
    },
)

const clusters = {}
for (const role of ['producer', 'consumer'])
  patch(`${role}/index.js`, (create) => (options) => {
    clusters[role] = options.cluster
    return create(options)
  })
const recordClusterId = (role) => calls.push(`${role} of ${clusters[role].brokerPool.metadata.clusterId}`)

patch(
  'index.js',
  (Base) =>
    class extends Base {
      constructor(config) {
        super(config)
        calls.push(`new ${Base.name}`)
      }
    },
)

async function main() {
  const { CompressionTypes, Kafka, logLevel } = require('kafkajs')
  const socketFactory = require('kafkajs/src/network/socketFactory')()
  // Some containers for dependency injection hand out proxies.
  const kafka = new Proxy(
    new Kafka({ brokers: [process.argv[2]], logLevel: logLevel.NOTHING, socketFactory }),
    {},
  )
  const records = (value) => ({ topic: 'orders', messages: [{ value, partition: 0 }] })

  const producer = kafka.producer({ transactionalId: 'checkout', idempotent: true })
  await producer.connect()
  await clusters.producer.refreshMetadataIfNecessary()
  recordClusterId('producer')
  await producer.send({ ...records('a'), compression: CompressionTypes.Snappy })
  await producer.sendBatch({ topicMessages: [records('b')], compression: CompressionTypes.LZ4 })
  const transaction = await producer.transaction()
  await transaction.send({ ...records('c'), compression: CompressionTypes.ZSTD })
  await transaction.commit()
  await producer.disconnect()

  const { subscribe, run, disconnect } = kafka.consumer({ groupId: 'billing' })
  await subscribe({ topic: 'orders', fromBeginning: true })
  await new Promise((resolve) =>
    run({ eachMessage: async ({ message }) => String(message.value) === 'c' && resolve() }),
  )
  recordClusterId('consumer')
  await disconnect()

  const admin = kafka.admin()
  const [{ partitions }] = await admin.fetchOffsets({ groupId: 'billing' })
  await admin.disconnect()
  kafka.logger().info('The level hides this line')
  calls.push(`committed ${partitions.some(({ offset }) => offset >= 3)}`)
  console.log(calls.join('\n'))
}

void main()
