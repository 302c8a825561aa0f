/** A simulated cluster with a simulated object store, and the CLI beside it. */
import { openBucket } from '../../../../src/broker/node/offline/bucket.ts'
import { runProgram } from '../../../../src/cli/program.ts'
import { Client } from '../../../../src/client/client.ts'
import { Consumer } from '../../../../src/client/consumer/consumer.ts'
import { emptyImage } from '../../../../src/coordination/metadata/image/image.ts'
import { silentLog } from '../../../../src/runtime/log.ts'
import { promiseTurn } from '../../../../src/runtime/node/timers/promise-turn.ts'
import { MemoryStore } from '../../../../src/runtime/objects/memory-store.ts'
import { pause } from '../../../../src/runtime/scheduling/waiting.ts'
import { Simulation } from '../../../../src/simulation/simulation.ts'
import { capturingTerminal, streamOf } from '../../../cli/simulated-terminal.ts'
import { untilPasses } from '../../../support/wait.ts'

export const URL = 's3://bucket/prod'
export const KEYS = { '/key': Buffer.alloc(32, 1), '/other-key': Buffer.alloc(32, 2) }

const SETTINGS = {
  'object.store.url': URL,
  'backup.enable': 'true',
  'backup.unencrypted.enable': 'true',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '1',
  'group.initial.rebalance.delay.ms': '0',
  'usage.metering.enable': 'false',
}

/** Its nodes are stopped. `objects` is what the store holds at first. With `beside`, it shares that stage's time and store. */
export function createStage({
  seed = 1,
  nodes = 3,
  settings = {},
  objects = new Map(),
  keepsLines = true,
  handlers = undefined,
  beside = undefined,
  wrapStore = (connected) => connected,
} = {}) {
  const images = new Map()
  const stores = (clock) => ({ open: ({ url }) => wrapStore(store.connect(clock, url)) })
  const simulation = new Simulation({
    seed,
    nodes,
    settings: { ...SETTINGS, ...settings },
    keepsLines,
    queue: beside?.simulation.queue,
    hostTurn: promiseTurn,
    hooks: {
      objects: stores,
      readFile: (path) => (path in KEYS ? Buffer.from(`${KEYS[path].toString('base64')}\n`) : null),
      brokerOptions: (id) => ({ handlers, followed: (image) => images.set(id, image) }),
    },
  })
  const clock = simulation.clientClock()
  const store = beside?.store ?? new MemoryStore(clock, simulation.random.stream('store'))
  for (const [key, body] of objects) store.objects.set(key, body)
  const cluster = simulation.client('admin')
  const client = new Client(cluster)
  const run = (work, limitMs?) => simulation.settled(work, limitMs)
  let commandCount = 0

  /** The bucket as `sluice restore` sees it on the machine of a stopped node. */
  const bucketOn = (nodeId: number, keyFile?: string) =>
    simulation
      .node(nodeId)
      .offline(async (world) =>
        openBucket(
          { ...world, log: silentLog, objects: stores(world.clock) },
          { url: URL },
          KEYS[keyFile] ?? null,
        ),
      )

  return {
    simulation,
    store,
    clock,
    cluster,
    client,
    admin: client.admin,
    run,
    bucketOn,
    imageOf: (nodeId = 1) => images.get(nodeId) ?? emptyImage,

    /** `--from` needs a stopped node, on whose machine the command runs. */
    async sluice(words: string, nodeId = 1, input = '', overrides = {}) {
      const bootstrap = simulation.nodes.map(({ host }) => `${host}:9092`).join(',')
      const { terminal, result } = capturingTerminal(
        words,
        { SLUICE_BOOTSTRAP: bootstrap },
        { readInput: () => streamOf(input), ...overrides },
      )
      const world = { ...simulation.client(`cli-${commandCount++}`).world, readFile: () => null }
      await run(
        runProgram({ terminal, world, openBucket: (_, keyFile) => bucketOn(nodeId, keyFile) }),
        900_000,
      )
      return result()
    },

    /** Lets time pass until `check` neither throws nor returns false. */
    until(check, limitMs = 60_000) {
      const time = { nowMs: () => simulation.queue.nowMs, step: () => run(pause(clock, 200)) }
      return untilPasses(time, String(check), limitMs, check)
    },

    /** The committed records of each partition. Throws if a transaction is open. */
    read: (topic: string) => run(readCommitted(client, cluster, topic)),

    [Symbol.dispose]() {
      for (const node of simulation.nodes) node.kill()
    },
  }
}

export async function startStage(options = {}) {
  const stage = createStage(options)
  await stage.simulation.start()
  return stage
}

async function readCommitted({ admin }, cluster, topic: string) {
  const starts = await admin.listOffsets([topic], 'earliest')
  const stables = await admin.listOffsets([topic], 'latest', { isolation: 'read_committed' })
  const ends = await admin.listOffsets([topic], 'latest', { isolation: 'read_uncommitted' })
  const partitions = []
  for (const [index, { partition, offset: endOffset }] of ends.entries()) {
    if (stables[index].offset !== endOffset) throw new Error(`${topic}-${partition} has an open transaction`)
    const startOffset = starts[index].offset
    const records = []
    partitions[partition] = { startOffset, endOffset, records }
    if (startOffset === endOffset) continue

    await using consumer = new Consumer(cluster, { isolation: 'read_committed' })
    consumer.assign([{ topic, partition, offset: startOffset }])
    while ((consumer.position({ topic, partition }) ?? startOffset) < endOffset)
      for (const { offset, key, value } of (await consumer.poll({ timeoutMs: 100 })).flatMap(
        (batch) => batch.records,
      ))
        records.push({ offset, key: key?.toString() ?? null, value: value?.toString() ?? null })
  }
  return partitions
}
