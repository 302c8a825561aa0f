/** Topologies on the test driver, and instances on a simulated cluster. */
import { onTestFinished } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { startSimulation } from '../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { defineTopic, Streams, StreamsBuilder, serializers } from '../../src/streams/index.ts'
import { MemoryBackend } from '../../src/streams/state/backend.ts'
import { steppedTime, untilIn } from '../support/wait.ts'

export const topic = (name: string) =>
  defineTopic(name, { key: serializers.string, value: serializers.json() })
export const clicks = topic('clicks')
export const names = topic('names')
export const out = topic('out')
export const KEYS = [...'abcdefgh']

const TOPICS = [{ name: 'clicks', partitions: 4 }, { name: 'names', partitions: 2 }, 'out']
export const ONE_PARTITION = ['clicks', 'names', 'out']

export function topologyOf(build) {
  const builder = new StreamsBuilder()
  build(builder)
  return builder.build()
}

export const counting = (name = 'counts') =>
  topologyOf((builder) => builder.stream(clicks).groupByKey().count({ name }).toStream().to(out))

export function scratch(): string {
  const directory = temporaryDirectory('sluice-streams-')
  onTestFinished(directory.remove)
  return directory.path
}

/** A state directory whose stores outlive their instance. `backends` is by `STORE/PARTITION`. */
export function memoryDisk(instanceId = 'disk') {
  const backends = new Map()
  const opened = new Set<string>()
  return {
    instanceId,
    backends,
    opened,
    isClosed: false,
    list: () =>
      [...backends.keys()]
        .map((name) => name.split('/'))
        .map(([store, partition]) => ({ store, partition: Number(partition) })),
    remove: ({ store, partition }) => backends.delete(`${store}/${partition}`),
    open({ store, partition }) {
      const name = `${store}/${partition}`
      if (!backends.has(name))
        backends.set(
          name,
          Object.assign(new MemoryBackend(), { isOnDisk: true, close: () => opened.delete(name) }),
        )
      opened.add(name)
      return backends.get(name)
    },
    close() {
      this.isClosed = true
    },
  }
}

/** `received` has what has committed in `out`. */
export async function simulated(topics = TOPICS, configs = {}, nodes = 1) {
  const world = await startSimulation({ topics, configs, nodes })
  onTestFinished(() => world.close())
  const client = new Client(world.client())
  const producer = client.producer()
  const received = []
  void (async () => {
    for await (const { key, value } of client.consumer({ topics: [out] })) received.push(`${key}=${value}`)
  })()

  const start = (topology, options = {}) => {
    const events = []
    const streams = new Streams(topology, {
      applicationId: 'app',
      client: world.client(),
      storage: options.stateDirectory || options.stateDir ? 'rocksdb' : 'memory',
      onEvent: (event) => events.push(event),
      ...options,
    })
    const ended = streams.run().catch((error) => error)
    return {
      streams,
      events,
      eventsOf: (type) => events.filter((event) => event.type === type),
      problems: () => streams.metrics().problems,
      warnings: () => events.filter(({ type }) => type === 'warning').map(({ message }) => message),
      ended: () => world.settled(ended),
      close: () => world.settled(streams.close()),
    }
  }
  const send = (to, ...records) => world.settled(producer.send(to, records))
  const until = async (condition, limitMs = 30_000) => {
    const time = steppedTime(50, (ms) => world.advance(ms))
    await untilIn(time, String(condition), limitMs, () => Boolean(condition()))
  }
  const offsets = async (name, position = 'latest') =>
    (await world.settled(client.admin.listOffsets([name], position))).map(({ offset }) => offset)

  return {
    world,
    client,
    received,
    start,
    send,
    until,
    offsets,
    admin: (call: string, ...rest) => world.settled(client.admin[call](...rest)),
    /** The committed records of a topic with one partition. */
    async read(name: string) {
      const consumer = client.consumer({ topics: [name] })
      const all = []
      for (;;) {
        const batches = await world.settled(consumer.poll({ timeoutMs: 1_000 }))
        if (batches.length === 0) break
        all.push(...batches.flatMap(({ records }) => records))
      }
      await world.settled(consumer.close())
      return all
    },
    click: () => send(clicks, ...KEYS.map((key) => ({ key, value: 1 }))),
    /** The application's committed offset in the first partition. */
    async committed(name = 'clicks') {
      const consumer = client.consumer({ groupId: 'app' })
      const [found] = await world.settled(consumer.committed([{ topic: name, partition: 0 }]))
      return found
    },
  }
}
