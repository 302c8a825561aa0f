/** A planned move of a leader repeats no record of a producer that has no idempotence, and retries after each error. */
import { describe, expect, it } from 'vitest'
import { forwardingCluster, TOPIC } from '../forwarding/support.ts'

type TestCluster = Awaited<ReturnType<typeof forwardingCluster>>

const WRITERS = [1, 2, 3, 4, 5, 6, 7, 8]

/** Returns a function that stops the writers, and resolves with the acknowledged values. */
function startWriters({ connect, partitions, simulation }: TestCluster, acks: number) {
  const acknowledged: string[] = []
  let isStopped = false
  const leader = () => partitions(TOPIC)[0].leader
  async function write(writer: number): Promise<void> {
    let connection = connect(leader())
    for (let count = 0; !isStopped; count++) {
      const value = `${writer}-${count}`
      const send = () => connection.send(value, { version: 9, request: { acks } }).catch(() => 'closed')
      while (typeof (await send()) !== 'number') connection = connect(leader())
      acknowledged.push(value)
    }
  }

  const writing = Promise.all(WRITERS.map(write))
  return async () => {
    isStopped = true
    await simulation.settled(writing)
    return acknowledged
  }
}

const MOVES: Record<string, (cluster: TestCluster) => Promise<unknown>> = {
  async 'preferred elections'({ move }) {
    await move([2, 3, 1])
    await move([3, 1, 2])
    await move([1, 2, 3])
  },
  'a reassignment that removes the leader': ({ move }) => move([4, 2, 3]),
  'a reassignment that keeps the leader': ({ move }) => move([1, 2, 4]),
  'a controlled shutdown': ({ simulation, run }) => run(simulation.node(1).stop()),
}

describe.each([1, -1])('with acks=%d', (acks) => {
  it.each(Object.keys(MOVES))('stores each record once through %s', async (name) => {
    const cluster = await forwardingCluster({ extraBrokers: 1, replicas: [[1, 2, 3]] })
    const { simulation, partitions, read } = cluster
    const stop = startWriters(cluster, acks)
    await simulation.pass(100)
    await MOVES[name](cluster)
    await simulation.pass(100)
    const acknowledged = await stop()

    expect(partitions(TOPIC)[0].leaderEpoch).toBeGreaterThan(0)
    expect((await read()).sort()).toEqual(acknowledged.sort())
  })
})

it('stores no failed write with acks=1 when a leader stops whose only follower is down', async () => {
  const { simulation, connect, run, read } = await forwardingCluster({
    extraBrokers: 1,
    replicas: [[4, 3]],
    configs: { 'min.insync.replicas': '2' },
  })
  simulation.node(3).kill()
  await simulation.pass(8_000)

  const acknowledged: string[] = []
  async function writeUntilError(writer: number): Promise<void> {
    const connection = connect(4)
    for (let count = 0; ; count++) {
      const value = `${writer}-${count}`
      const result = await connection.send(value, { version: 9, request: { acks: 1 } }).catch(() => 'closed')
      if (typeof result !== 'number') return
      acknowledged.push(value)
    }
  }

  const writing = Promise.all([1, 2, 3, 4].map(writeUntilError))
  await simulation.pass(15)
  await run(simulation.node(4).stop())
  await simulation.settled(writing)
  await simulation.start()
  await simulation.pass(5_000)
  expect((await read()).sort()).toEqual(acknowledged.sort())
})
