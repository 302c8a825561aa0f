/** What is measured, in order. */

import {
  backlog,
  bulkWrites,
  KAFKAJS_PATHS,
  keyedSends,
  restart,
  singleRecords,
  twoServices,
} from './applications.ts'
import { fastClient, history, smallBatches, steadyStream, throughput } from './bulk.ts'
import { capacity, commits } from './capacity.ts'
import { footprint, gracefulShutdown, metadataOfAll } from './footprint.ts'
import { SMALL_RECORDS } from './loads.ts'
import { memory } from './memory.ts'
import { rebalance } from './rebalance.ts'
import type { Scenario } from './scenario.ts'

/** The scenarios whose figures the manual states. */
export const MANUAL_SCENARIOS: readonly Scenario[] = [
  capacity('local'),
  commits,
  singleRecords('kafkajs', 'local', KAFKAJS_PATHS),
  {
    ...singleRecords('replacement', 'local', ['default']),
    warmUpMs: { sluice: 6_000, kafka: 15_000 },
    measureMs: 25_000,
    openFloor: undefined,
  },
  twoServices(24),
  twoServices(240),
  keyedSends,
  rebalance,
  bulkWrites,
  backlog,
  fastClient,
  // Kafka does not sync, so this disk would change little for it.
  {
    ...singleRecords('kafkajs', 'cloud', ['gateway', 'delayed commits']),
    kafkaVariants: [],
    measureMs: 25_000,
  },
  { ...capacity('cloud'), kafkaVariants: [], measureMs: 20_000 },
  smallBatches('local', 'default'),
  throughput('Large batches, local disk', { durability: 'default' }),
  history(64),
  {
    ...throughput('Large batches, cloud disk', { durability: 'default', disk: 'cloud' }),
    kafkaVariants: [],
    measureMs: 12_000,
  },
  footprint,
  memory,
]

export const ALL_SCENARIOS: readonly Scenario[] = [
  ...MANUAL_SCENARIOS,
  singleRecords('replacement', 'cloud', ['default']),
  smallBatches('local', 'no sync'),
  smallBatches('cloud', 'default'),
  gracefulShutdown,
  history(16),
  throughput('Produce, 1 partition, acks=1', { partitions: 1, acks: 1 }),
  throughput('Produce, 10 partitions, acks=all', {}),
  throughput('Produce, 100 B records', SMALL_RECORDS),
  throughput('Produce, batches of 1 MB', { batchRecords: 1_000, batches: 125 }),
  throughput('Produce, 100 partitions, acks=1', { partitions: 100, acks: 1 }),
  throughput('Produce, 100 partitions, acks=all', { partitions: 100 }),
  throughput('Produce, one request in flight', { connections: 1, inFlight: 1, acks: 1 }),
  throughput('Produce, with three consumers at the tail', { tailReaders: 3 }),
  throughput('Produce with lz4', { codec: 'lz4' }),
  throughput('Produce with snappy', { codec: 'snappy' }),
  throughput('Produce with zstd', { codec: 'zstd' }),
  throughput('Produce over TLS', { tls: true }),
  steadyStream('one node, acks=1', 1, 1, 'no sync'),
  metadataOfAll,
  throughput('Produce, three replicas', { nodes: 3 }),
  throughput('Produce, three replicas, default durability', { nodes: 3, durability: 'default' }),
  steadyStream('three replicas', 3, -1, 'no sync'),
  steadyStream('three replicas, default durability', 3, -1, 'default'),
  // Last, because it leaves a cold node behind.
  restart,
]
