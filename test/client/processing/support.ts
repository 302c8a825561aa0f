/** A simulated cluster with an input topic of numbered records. */
import { onTestFinished } from 'vitest'
import { assignors, Client, defineTopic, serializers } from '../../../src/client/index.ts'
import { startSimulation } from '../../../src/embedded/testing.ts'

export const input = defineTopic('input', { key: serializers.string, value: serializers.json<number>() })

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index)
}

export function sorted(numbers: readonly number[]): number[] {
  return numbers.toSorted((a, b) => a - b)
}

export async function startWith({ records = 0, keys = 10, partitions = 1, nodes = 1, seed = 1 }) {
  const topics = ['input', 'output'].map((name) => ({ name, partitions, replicationFactor: nodes }))
  const cluster = await startSimulation({ nodes, seed, topics })
  onTestFinished(() => cluster.close())
  const connection = cluster.client()
  const client = new Client(connection)
  const producer = client.producer()
  await cluster.settled(
    producer.send(
      input,
      range(records).map((value) => ({ key: `key-${value % keys}`, value })),
    ),
  )

  async function readAll(topic: string) {
    const ends = await client.admin.listOffsets([topic], 'latest', { isolation: 'read_committed' })
    await using consumer = client.consumer({ topics: [topic] })
    const found = []
    const isAtEnd = () =>
      ends.every((end) =>
        consumer.progress().some((one) => one.partition === end.partition && one.position >= end.offset),
      )
    while (!isAtEnd())
      for (const batch of await consumer.poll({ timeoutMs: 100 })) found.push(...batch.records)
    return found
  }

  return {
    cluster,
    client,
    producer,
    sleep: (ms: number) => connection.pause(ms),
    newClient: () => new Client(cluster.client()),
    read: (topic: string) => cluster.settled(readAll(topic)),
    async committed(topic = 'input'): Promise<number[]> {
      const offsets = await cluster.settled(client.admin.listGroupOffsets('g'))
      return offsets.filter((one) => one.topic === topic).map(({ offset }) => offset)
    },
    until: (isDone: () => unknown) =>
      cluster.settled(
        (async () => {
          while (!(await isDone())) await connection.pause(20)
        })(),
      ),
  }
}

export function headersOf({ headers }): Record<string, string> {
  return Object.fromEntries(headers.map(({ key, value }) => [key, String(value)]))
}

export const GROUP = { groupId: 'g', topics: [input] }

export const GROUP_KINDS = [
  { name: 'eager', consumer: {} },
  { name: 'cooperative', consumer: { assignors: [assignors.cooperativeSticky] } },
  { name: 'KIP-848', consumer: { protocol: 'consumer' } },
]

/** Each `join` starts a member of `client.process`, and returns a function that stops it. */
export async function startGroup(consumer: object, nodes: number, seed = 1) {
  const test = await startWith({ records: 600, keys: 12, partitions: 4, nodes, seed })
  const finished = []
  const members = new Set()
  const join = () => {
    const client = test.newClient()
    const done = client.process(
      { ...GROUP, consumer, concurrency: 3, maxPendingRecords: 50 },
      async ({ value }) => {
        await test.sleep(100 + ((value * 37) % 400))
        finished.push(value)
        members.add(client)
      },
    )
    return () => test.cluster.settled(Promise.all([client.close(), done]))
  }
  return { ...test, finished, members, join }
}

export const OPTIONS = { groupId: 'g', transactionalId: 't', topics: [input] }

export function copy({ key, value }, transaction) {
  return transaction.send('output', { key, value: String(value) })
}

export async function outputOf(test): Promise<number[]> {
  return (await test.read('output')).map(({ value }) => Number(value))
}

export function untilCommitted({ client, until }, count: number): Promise<void> {
  return until(
    async () =>
      (await client.admin.listGroupOffsets('g')).reduce((sum, { offset }) => sum + offset, 0) === count,
  )
}
