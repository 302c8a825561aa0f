/** Rebalances, commits and fencing under each group protocol. */
import { describe, expect, it } from 'vitest'
import { describeGroup } from '../../../src/client/admin/groups/group-lag.ts'
import { describeGroups } from '../../../src/client/admin/groups/groups.ts'
import { assignors } from '../../../src/client/group/assignors.ts'
import { deleteGroup, deleteTopic } from '../admin-calls.ts'
import { FIRST, GROUP, PROTOCOLS, start, TOPIC } from './support.ts'

const SHORT_SESSION = {
  'group.consumer.min.session.timeout.ms': 10_000,
  'group.consumer.session.timeout.ms': 10_000,
  'group.consumer.min.heartbeat.interval.ms': 1_000,
  'group.consumer.heartbeat.interval.ms': 1_000,
}
const sizesOf = (...members) => members.map(({ consumer }) => consumer.assignment.length)

describe.each(PROTOCOLS)('$name', ({ name, options: protocol }) => {
  const options = { ...protocol, sessionTimeoutMs: 10_000 }
  const heartbeat = name === 'KIP-848' ? 'ConsumerGroupHeartbeat' : 'Heartbeat'
  const begin = (more) => start({ configs: SHORT_SESSION, ...more })

  it('shares the partitions, and takes them back when a member closes', async () => {
    const { world, member } = await begin({ partitions: 4 })
    const first = member(options)
    await world.advance('5s')
    const second = member(options)
    await world.advance('10s')
    expect(sizesOf(first, second)).toEqual([2, 2])
    expect(first.events[1]).toMatch(name === 'eager' ? /^revoked 0,1,2,3$/ : /^revoked \d,\d$/)
    await second.close()
    await world.advance('4s')
    expect(sizesOf(first, second)).toEqual([4, 0])
  })

  it('hands a partition over only after the record in hand, and delivers each record once', async () => {
    const { world, admin, member, write } = await begin({ partitions: 2 })
    for (const partition of [0, 1])
      await write(
        [0, 1, 2].map((index) => `${partition}:${index}`),
        partition,
      )
    const busy = new Set()
    let overlaps = 0
    // Each record takes longer than the session timeout.
    const handle = async ({ partition }) => {
      if (busy.has(partition)) overlaps++
      busy.add(partition)
      await admin.pause(12_000)
      busy.delete(partition)
    }
    const first = member(options, handle)
    await world.advance('5s')
    const second = member(options, handle)
    await world.advance('80s')
    expect([...first.values, ...second.values].sort()).toEqual(['0:0', '0:1', '0:2', '1:0', '1:1', '1:2'])
    expect([overlaps, second.values.length > 0]).toEqual([0, true])
  })

  it('awaits onRevoked, which may commit, and refuses commits afterwards', async () => {
    const { world, admin, member, write, committed } = await begin({ partitions: 2 })
    for (const partition of [0, 1]) await write(['a'], partition)
    const onRevoked = async () => {
      await admin.pause(12_000)
      await first.consumer.commit()
    }
    const first = member({ ...options, autoCommit: false, onRevoked })
    await world.advance('8s')
    expect(await committed()).toEqual([])
    const second = member({ ...options, autoCommit: false })
    await world.advance('25s')
    expect([await committed(), second.values, first.error]).toEqual([[1, 1], [], null])
    const moved = { ...second.consumer.assignment[0], offset: 0 }
    await expect(world.settled(first.consumer.commit([moved]))).rejects.toMatchObject({
      code: 'ILLEGAL_GENERATION',
    })
  })

  it('leaves after maxPollIntervalMs, and rejoins when the handler returns', async () => {
    const { world, admin, member } = await begin({ values: ['a', 'b'] })
    const stuck = member({ ...options, maxPollIntervalMs: 15_000 }, () => admin.pause(30_000))
    await world.advance('5s')
    const other = member(options)
    await world.advance('20s')
    expect([other.values, stuck.events]).toEqual([['a', 'b'], ['assigned 0']])
    // An anonymous identity would let the stuck member commit offsets in a transaction.
    expect(stuck.consumer.groupMetadata.generation).toBeGreaterThan(0)
    await other.close()
    await world.advance('15s')
    expect([stuck.values, stuck.events]).toEqual([['a'], ['assigned 0', 'lost 0', 'assigned 0']])
  })

  it('stops delivering while it is cut off, and rejoins a group that was deleted meanwhile', async () => {
    const { world, admin, member, write } = await begin()
    const running = member(options)
    await world.advance('5s')
    const silence = world.fail(heartbeat, { code: 'COORDINATOR_NOT_AVAILABLE' })
    await world.advance('15s')
    await world.settled(deleteGroup(admin, 'team'))
    await write(['a'])
    await world.advance('2s')
    expect(running.values).toEqual([])
    silence.end()
    await world.advance('10s')
    expect([running.values, running.events]).toEqual([['a'], ['assigned 0', 'lost 0', 'assigned 0']])
  })

  it('keeps its partitions when the coordinator fails over', async () => {
    const { world, admin, member, write, committed } = await begin({
      nodes: 3,
      topic: { replicationFactor: 3 },
    })
    const running = member(options)
    await world.advance('5s')
    await world.kill(await world.settled(admin.coordinator('team')))
    await world.advance('15s')
    await write(['a'])
    await world.advance('6s')
    expect([running.values, running.events, await committed()]).toEqual([['a'], ['assigned 0'], [1]])
  })

  it('restarts a static member without a rebalance', async () => {
    const { world, member } = await begin({ partitions: 2 })
    const [first, second] = ['a', 'b'].map((instanceId) => member({ ...options, instanceId }))
    await world.advance('15s')
    const [events, assignment] = [[...second.events], first.consumer.assignment]
    await first.close()
    const restarted = member({ ...options, instanceId: 'a' })
    await world.advance('15s')
    expect([second.events, restarted.consumer.assignment]).toEqual([events, assignment])
    const twin = member({ ...options, instanceId: 'a' })
    await world.advance('15s')
    expect((restarted.error ?? twin.error).code).toBe(
      name === 'KIP-848' ? 'UNRELEASED_INSTANCE_ID' : 'FENCED_INSTANCE_ID',
    )
  })

  it('commits a reset position, so that the next owner skips nothing', async () => {
    const { world, consumer, drain, write } = await begin({ values: ['before the group'] })
    const latest = { ...GROUP, ...options, offsetReset: 'latest' }
    const first = consumer(latest)
    expect(await drain(first)).toEqual([])
    expect(await world.settled(first.committed())).toMatchObject([{ offset: 1 }])
    await world.settled(first.close())
    await write(['between'])
    expect(await drain(consumer(latest))).toEqual(['between'])
  })
})

it('migrates a live group to KIP-848 and back', async () => {
  const { world, admin, member, write } = await start({ partitions: 4, configs: SHORT_SESSION })
  const members = [member({}), member({ assignors: [assignors.cooperativeSticky] })]
  const all = [...members]
  for (const [step, protocol] of ['consumer', 'consumer', 'classic', 'classic'].entries()) {
    await world.advance('10s')
    for (const partition of [0, 1, 2, 3]) await write([`${step}:${partition}`], partition)
    await members.shift().close()
    members.push(member({ protocol }))
    all.push(members[1])
    await world.advance('10s')
    expect(sizesOf(...members)).toEqual([2, 2])
  }
  expect(all.flatMap(({ values }) => values)).toHaveLength(16)
  expect((await world.settled(describeGroup(admin, 'team'))).state).toBe('Stable')
})

it('passes user data through a custom assignor, and rebalances on request', async () => {
  const { world, member } = await start({ partitions: 2 })
  const received = []
  const weights = { light: 1, heavy: 2 }
  const heaviest = (name) => ({
    name: 'heaviest',
    userData: () => Buffer.from([weights[name]]),
    async assign({ members }) {
      const [{ memberId }] = members.toSorted((a, b) => b.userData[0] - a.userData[0])
      return new Map([[memberId, { partitions: [FIRST], userData: Buffer.from('chosen') }]])
    },
    onAssignment: ({ userData }) => userData !== null && received.push(`${name} ${userData}`),
  })
  const [light, heavy] = ['light', 'heavy'].map((name) => member({ assignors: [heaviest(name)] }))
  await world.advance('10s')
  expect(sizesOf(light, heavy)).toEqual([0, 1])
  weights.light = 3
  light.consumer.rejoin()
  await world.advance('10s')
  expect([sizesOf(light, heavy), received.slice(-2)]).toEqual([
    [1, 0],
    ['heavy chosen', 'light chosen'],
  ])
})

it('leaves an unchanged offset and its metadata alone', async () => {
  const { world, consumer, drain } = await start()
  const tool = consumer({ groupId: 'team' })
  await world.settled(tool.commit([{ ...FIRST, offset: 0, metadata: 'a note' }]))
  const reader = consumer(GROUP)
  await drain(reader, 6_000)
  await world.settled(reader.close())
  expect(await world.settled(tool.committed([FIRST]))).toMatchObject([{ offset: 0, metadata: 'a note' }])
})

it('seeks in onAssigned, and rethrows the error of a callback', async () => {
  const { world, consumer, drain } = await start({ values: ['a', 'b'] })
  const onAssigned = () => {
    reader.seek({ ...FIRST, offset: 1 })
    throw new Error('the callback failed')
  }
  const reader = consumer({ ...GROUP, onAssigned })
  await expect(world.settled(reader.poll())).rejects.toThrow('the callback failed')
  expect(await drain(reader)).toEqual(['b'])
})

it('leads a group in which another member subscribes to a missing topic', async () => {
  const { world, member } = await start({ partitions: 2 })
  const leader = member({})
  await world.advance('5s')
  const other = member({ topics: [TOPIC, 'missing'], waitForTopics: true })
  await world.advance('10s')
  expect([sizesOf(leader, other), leader.error]).toEqual([[1, 1], null])
})

it('reports a subscribed topic that is deleted', async () => {
  const { world, admin, member } = await start({ values: ['the last one'] })
  const running = member({}, () => deleteTopic(admin, TOPIC))
  await world.advance('10s')
  expect(running.error).toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION', retriable: false })
  expect(running.error.message).not.toContain('waitForTopics')
})

it('closes without an error while the coordinator is away, but reports a refused commit', async () => {
  for (const code of ['NOT_COORDINATOR', 'GROUP_AUTHORIZATION_FAILED']) {
    const { world, member, write } = await start()
    const running = member({})
    await world.advance('2s')
    world.fail('OffsetCommit', { code })
    await write(['a'])
    await world.advance('100ms')
    expect(await running.close().catch((error) => error.code)).toBe(
      code === 'NOT_COORDINATOR' ? undefined : code,
    )
  }
})

it('leaves at once although its JoinGroup is parked', async () => {
  const { world, admin, member } = await start({ values: ['slow'] })
  member({}, () => admin.pause(60_000))
  await world.advance('5s')
  const waiting = member({})
  await world.advance('5s')
  await waiting.close()
  expect((await world.settled(describeGroups(admin, ['team'])))[0].members).toHaveLength(1)
})

it.each([
  { api: 'JoinGroup', code: 'UNKNOWN_MEMBER_ID' },
  { api: 'JoinGroup', code: 'REBALANCE_IN_PROGRESS' },
  { api: 'JoinGroup', code: 'MEMBER_ID_REQUIRED' },
  { api: 'SyncGroup', code: 'REBALANCE_IN_PROGRESS' },
  { api: 'SyncGroup', code: 'UNKNOWN_MEMBER_ID' },
  { api: 'SyncGroup', code: 'INCONSISTENT_GROUP_PROTOCOL' },
  { api: 'ConsumerGroupHeartbeat', code: 'COORDINATOR_LOAD_IN_PROGRESS' },
])('backs off while $api returns $code, and then joins', async ({ api, code }) => {
  const { world, member } = await start()
  const fault = world.fail(api, { code })
  const running = member({
    protocol: api === 'ConsumerGroupHeartbeat' ? 'consumer' : 'classic',
    sessionTimeoutMs: 6_000,
  })
  await world.advance('10s')
  expect(fault.count).toBeLessThan(40)
  fault.end()
  await world.advance('15s')
  expect([running.events, running.error]).toEqual([['assigned 0'], null])
})

it.each([
  [{ sessionTimeoutMs: 10 }, 'group.min.session.timeout.ms'],
  [{ protocol: 'consumer', serverAssignor: 'nonsense' }, 'nonsense'],
  [{ protocol: 'consumer', topics: /(?=lookahead)/ }, /regular expression/i],
])('explains why the coordinator refuses %j', async (options, message) => {
  const { world, consumer } = await start()
  await expect(world.settled(consumer({ ...GROUP, ...options }).poll())).rejects.toThrow(message)
})
