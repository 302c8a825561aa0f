/** acks=1 is acknowledged like acks=all, and still tolerates a missing replica, as in Kafka. */
import { describe, expect, it } from 'vitest'
import { forwardingCluster, TOPIC } from '../forwarding/support.ts'

const LEADER_ACKS = { 'leader.acks.enable': 'true' }
const acksOne = (version: number, timeoutMs = 30_000) => ({ version, request: { acks: 1, timeoutMs } })

describe.each([
  { route: 'a new client at the leader', node: 1, version: 9 },
  { route: 'an old client at the leader', node: 1, version: 7 },
  { route: 'an old client at another broker', node: 4, version: 7 },
])('from $route', ({ node, version }) => {
  /** Broker 1 leads the partition, and broker 4 has no replica. Brokers 5 and 6 are no voters, so the quorum survives without them. */
  async function start(replicas: number[], configs = {}) {
    const cluster = await forwardingCluster({ extraBrokers: 3, replicas: [replicas], configs })
    const { simulation, run, connect, until, partitions } = cluster
    const connection = connect(node)
    const send = (value: string, timeoutMs?: number) =>
      run(connection.send(value, acksOne(version, timeoutMs)))
    const isrSize = () => partitions(TOPIC)[0].isr.length
    expect(await send('first')).toBe(0)
    return {
      ...cluster,
      send,
      isStoredOn: (id: number, value: string) => simulation.node(id).segmentBytes(TOPIC, 0).includes(value),
      async kill(...ids: number[]) {
        for (const id of ids) simulation.node(id).kill()
        await until('the ISR has shrunk', 30_000, () => isrSize() === replicas.length - ids.length)
      },
    }
  }

  it.each([
    [{}, true],
    [LEADER_ACKS, false],
  ])('with %j, a paused follower has the acknowledged record: %s', async (configs, isStored) => {
    const { simulation, send, isStoredOn } = await start([1, 5, 6], configs)
    simulation.node(5).freeze(simulation.queue.nowMs + 150)
    // Kafka ignores this timeout, so a client may name any.
    expect(await send('<second>', 0)).toBe(1)
    expect(isStoredOn(5, '<second>')).toBe(isStored)
  })

  it.each([
    { replicas: [1, 5, 6], insyncMin: 2 },
    { replicas: [1, 5, 6], insyncMin: 3 },
    { replicas: [1, 5], insyncMin: 2 },
  ])(
    'goes on when one of $replicas dies, with a minimum ISR of $insyncMin',
    async ({ replicas, insyncMin }) => {
      const { simulation, send, run, read, isStoredOn } = await start(replicas, {
        'min.insync.replicas': `${insyncMin}`,
      })
      simulation.node(5).kill()
      expect([await send('pending'), await send('<later>')]).toEqual([1, 2])
      expect(replicas.filter((id) => !isStoredOn(id, '<later>'))).toEqual([5])

      await run(simulation.node(5).start())
      await simulation.pass(5_000)
      expect(await read()).toEqual(['first', 'pending', '<later>'])
    },
  )

  it.each([
    { replicas: [1, 5], insyncMin: 2 },
    { replicas: [1, 5, 6], insyncMin: 3 },
  ])(
    'does not elect the one of $replicas that has missed a write, with a minimum ISR of $insyncMin',
    async ({ replicas, insyncMin }) => {
      const { simulation, send, kill, run, read, partitions } = await start(replicas, {
        'min.insync.replicas': `${insyncMin}`,
      })
      await kill(5)
      expect(partitions(TOPIC)[0].eligibleLeaderReplicas).toEqual([5])
      expect(await send('<missed>')).toBe(1)

      for (const id of replicas) simulation.node(id).kill()
      await simulation.pass(10_000)
      await run(simulation.node(5).start())
      await simulation.pass(20_000)
      expect(partitions(TOPIC)[0].leader).toBe(-1)

      await simulation.start()
      await simulation.pass(10_000)
      expect(await read()).toEqual(['first', '<missed>'])
    },
  )

  it.each([
    [{}, 'NOT_ENOUGH_REPLICAS'],
    [LEADER_ACKS, 1],
  ])('with %j, gets %s when two of three replicas are down', async (configs, result) => {
    const { send, kill } = await start([1, 5, 6], configs)
    await kill(5, 6)
    expect(await send('alone')).toBe(result)
  })
})

it('keeps every acknowledged record when a leader is cut off and then dies', async () => {
  const { simulation, connect, run, read } = await forwardingCluster()
  const connection = connect(1)
  expect(await run(connection.send('replicated', acksOne(9)))).toBe(0)
  for (const other of ['node-2', 'node-3']) simulation.links.cut('node-1', other)
  const sending = connection.send('unreplicated', acksOne(9)).catch(({ kind }) => kind)
  await simulation.pass(1_000)
  simulation.node(1).kill()
  await simulation.pass(10_000)
  expect({ result: await run(sending), values: await read() }).toEqual({
    result: 'closed',
    values: ['replicated'],
  })
})

it('forwards acks=0 without waiting for followers', async () => {
  const { simulation, connect, until, partitions } = await forwardingCluster({
    extraBrokers: 3,
    replicas: [[1, 5, 6]],
  })
  for (const id of [5, 6]) simulation.node(id).kill()
  await until('the ISR has shrunk', 30_000, () => partitions(TOPIC)[0].isr.length === 1)
  // No response comes.
  connect(4)
    .send('<unacknowledged>', { request: { acks: 0 } })
    .catch(() => {})
  await simulation.pass(500)
  expect(simulation.node(1).segmentBytes(TOPIC, 0).includes('<unacknowledged>')).toBe(true)
})
