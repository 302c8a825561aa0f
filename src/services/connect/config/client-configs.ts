/** Kafka's producer and consumer configs, under `producer.` on a worker and `producer.override.` on a connector. */
import type { ConsumerOptions, ProducerOptions } from '../../../client/index.ts'
import { type ConfigOf, defineConfig, key } from '../api/index.ts'

const doc = "As in Kafka's client."
const optional = { doc, default: null, min: 1 } as const

export const PRODUCER_CONFIG = defineConfig(
  {
    'compression.type': key.choice(['none', 'gzip', 'snappy', 'lz4', 'zstd'], { doc, default: 'none' }),
    'linger.ms': key.int({ doc, default: 0, min: 0 }),
    'batch.size': key.int({ ...optional, max: 64 * 1024 * 1024 }),
    'buffer.memory': key.long(optional),
    'delivery.timeout.ms': key.int(optional),
    'request.timeout.ms': key.int(optional),
    'max.in.flight.requests.per.connection': key.int({ ...optional, max: 5 }),
    'transaction.timeout.ms': key.int(optional),
  },
  {
    accepted: [
      'client.id',
      'max.request.size',
      'max.block.ms',
      'retries',
      'retry.backoff.ms',
      'enable.idempotence',
    ],
    unsupported: {
      acks: { reason: 'offsets are stored only for replicated records', allowed: ['all', '-1'] },
    },
  },
)

export const CONSUMER_CONFIG = defineConfig(
  {
    'group.id': key.string({ doc, default: null }),
    'group.protocol': key.choice(['classic', 'consumer'], { doc, default: 'classic' }),
    'auto.offset.reset': key.choice(['earliest', 'latest', 'none'], { doc, default: 'earliest' }),
    'isolation.level': key.choice(['read_committed', 'read_uncommitted'], { doc, default: 'read_committed' }),
    'client.rack': key.string({ doc, default: null }),
    'max.poll.records': key.int({ ...optional, default: 2000 }),
    'max.poll.interval.ms': key.int(optional),
    // A dead worker's partitions should be free when its tasks have moved.
    'session.timeout.ms': key.int({ ...optional, default: 10_000 }),
    'heartbeat.interval.ms': key.int({ ...optional, default: 1_000 }),
    'fetch.min.bytes': key.int(optional),
    'fetch.max.bytes': key.int({ ...optional, max: 64 * 1024 * 1024 }),
    'fetch.max.wait.ms': key.int(optional),
    'max.partition.fetch.bytes': key.int({ ...optional, max: 64 * 1024 * 1024 }),
    'metadata.max.age.ms': key.int({ ...optional, default: 5_000 }),
  },
  { accepted: ['client.id', 'request.timeout.ms', 'retry.backoff.ms', 'partition.assignment.strategy'] },
)

export function producerOptions(config: ConfigOf<typeof PRODUCER_CONFIG>): ProducerOptions {
  return {
    compression: config['compression.type'],
    lingerMs: config['linger.ms'],
    batchBytes: config['batch.size'] ?? undefined,
    bufferBytes: config['buffer.memory'] ?? undefined,
    deliveryTimeoutMs: config['delivery.timeout.ms'] ?? undefined,
    requestTimeoutMs: config['request.timeout.ms'] ?? undefined,
    maxInFlightRequests: config['max.in.flight.requests.per.connection'] ?? undefined,
    transactionTimeoutMs: config['transaction.timeout.ms'] ?? undefined,
  }
}

export function sinkGroupIdOf(connector: string, configured: string | null | undefined): string {
  return configured || `connect-${connector}`
}

export function consumerOptions(config: ConfigOf<typeof CONSUMER_CONFIG>): ConsumerOptions {
  return {
    protocol: config['group.protocol'],
    offsetReset: config['auto.offset.reset'],
    isolation: config['isolation.level'],
    rack: config['client.rack'] || undefined,
    maxPollRecords: config['max.poll.records'],
    maxPollIntervalMs: config['max.poll.interval.ms'] ?? undefined,
    sessionTimeoutMs: config['session.timeout.ms'],
    ...(config['group.protocol'] === 'classic' && { heartbeatIntervalMs: config['heartbeat.interval.ms'] }),
    fetchMinBytes: config['fetch.min.bytes'] ?? undefined,
    fetchMaxBytes: config['fetch.max.bytes'] ?? undefined,
    fetchMaxWaitMs: config['fetch.max.wait.ms'] ?? undefined,
    partitionFetchMaxBytes: config['max.partition.fetch.bytes'] ?? undefined,
    metadataMaxAgeMs: config['metadata.max.age.ms'],
  }
}
