/** `sluice group reset`, `rewind` and `list`. */
import { expect, it } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { joinGroup } from '../../src/protocol/messages/join-group.ts'
import { streamsGroupHeartbeat } from '../../src/protocol/messages/streams-group-heartbeat.ts'
import { streamsJoin, subtopology } from '../cluster/support/typical/streams-groups.ts'
import { sluiceIn } from './simulated-terminal.ts'

it('rejects an unknown partition', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { errors, exitCode } = await sluiceIn(world, 'group reset team -t orders --to latest -p 7 --execute')
  expect({ errors, exitCode }).toEqual({ errors: 'sluice: topic orders has no partition 7\n', exitCode: 3 })
})

it('accepts a date or milliseconds, even close to 1970', async () => {
  const records = { orders: [100, 200, 300].map((timestampMs) => ({ value: 'x', timestampMs })) }
  const topics = [{ name: 'orders', configs: { 'retention.ms': -1 } }]
  await using world = await startSimulation({ topics, records })
  const offsetAt = async (time: string) => {
    const { output } = await sluiceIn(
      world,
      `group reset team -t orders --to time --value ${time} -o json --execute`,
    )
    return JSON.parse(output)[0].offset
  }
  expect(await offsetAt('1970-01-01T00:00:00Z')).toBe(0)
  expect(await offsetAt('150')).toBe(1)
  expect(await offsetAt('1970-01-01T00:00:00.201Z')).toBe(2)
})

it('lists groups while a coordinator is loading', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  world.fail('ListGroups', { code: 'COORDINATOR_LOAD_IN_PROGRESS', times: 1 })
  expect(await sluiceIn(world, 'group list -o json')).toMatchObject({ output: '[]\n', exitCode: 0 })
})

it('rejects a date without a year', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a', 'b'] } })
  expect(await sluiceIn(world, 'group reset team -t orders --to time --value -1 --execute')).toMatchObject({
    errors: 'sluice: "-1" is neither a date nor milliseconds since 1970\n',
    output: '',
    exitCode: 1,
  })
})

it('lists, describes, explains, resets and deletes a share group', async () => {
  await using world = await startSimulation({ topics: ['jobs'], records: { jobs: ['a', 'b', 'c', 'd'] } })
  const jsonOf = async (words: string) => JSON.parse((await sluiceIn(world, `${words} -o json`)).output)
  await sluiceIn(world, 'group reset team -t jobs --to 0 --execute')
  expect((await sluiceIn(world, 'group reset team --to 0 --share --execute')).errors).toContain(
    'is a classic group',
  )
  await sluiceIn(world, 'group reset workers -t jobs --to 1 --share --execute')
  const consumer = new Client(world.client()).shareConsumer({ groupId: 'workers', topics: ['jobs'] })
  await world.settled((await world.settled(consumer.poll()))[1].accept())
  expect(await jsonOf('group list --type share')).toMatchObject([{ group: 'workers', state: 'Stable' }])
  expect((await sluiceIn(world, 'group describe workers')).output.split(/\s+/).join(' ')).toBe(
    'share group workers Stable members 1 simple TOPIC PARTITION START-OFFSET LOG-END-OFFSET LAG ASSIGNED-MEMBERS WAITING jobs 0 1 4 2 1 0 s ',
  )
  expect(await jsonOf('group describe workers --members')).toMatchObject([{ partitions: 'jobs:0' }])
  expect((await sluiceIn(world, 'group reset workers --to earliest --execute')).exitCode).toBe(1)
  await world.settled(consumer.close())
  expect(await jsonOf('group reset workers --to earliest --execute')).toMatchObject([
    { offset: 0, previousOffset: 1 },
  ])
  expect(await jsonOf('group describe workers --summary')).toMatchObject([{ type: 'share', lag: 4 }])
  expect((await sluiceIn(world, 'explain group workers')).output).toContain(
    'Lag 4: the group has had no members',
  )
  await sluiceIn(world, 'group delete workers --execute')
  expect(await jsonOf('group list')).toMatchObject([{ group: 'team' }])
})

it('shows the tasks and the lag of a streams group', async () => {
  const configs = { 'group.streams.initial.rebalance.delay.ms': 0 }
  await using world = await startSimulation({ topics: ['words'], records: { words: ['a', 'b'] }, configs })
  await sluiceIn(world, 'group reset counter -t words --to 1 --execute')
  const join = streamsJoin('counter', [subtopology('0', { sourceTopics: ['words'] })])
  await world.settled(world.client().request(null, streamsGroupHeartbeat, join))
  const { output } = await sluiceIn(world, 'group describe counter --members')
  expect(output).toMatch(/^streams group counter .*ACTIVE +STANDBY +WARMUP\na +process-a .* 0_0\n$/s)
  const offsets = JSON.parse((await sluiceIn(world, 'group describe counter -o json')).output)
  expect(offsets).toMatchObject([{ type: 'streams', committedOffset: 1, lag: 1, memberId: 'a' }])
  expect(await sluiceIn(world, 'explain group counter')).toMatchObject({ errors: '' })
})

/** The group `ahead` has offsets beyond, at and before the end. */
async function startWithGroupAhead() {
  const records = { a: ['1', '2'], b: ['1', '2'], c: ['1', '2'] }
  const world = await startSimulation({ topics: Object.keys(records), records })
  const admin = new Client(world.client()).admin
  const commit = (groupId: string, offsets: Record<string, number>) =>
    world.settled(
      admin.alterGroupOffsets(
        groupId,
        Object.entries(offsets).map(([topic, offset]) => ({ topic, partition: 0, offset })),
      ),
    )
  await commit('ahead', { a: 3, b: 2, c: 1 })
  await commit('level', { a: 2 })
  const offsets = async () =>
    (await world.settled(admin.listGroupOffsets('ahead'))).map(({ offset }) => offset)
  return Object.assign(world, { offsets })
}

it('rewinds only the offsets that are beyond the end', async () => {
  await using world = await startWithGroupAhead()
  const { output, exitCode } = await sluiceIn(world, 'group rewind -o json')
  expect({ exitCode, ...JSON.parse(output) }).toEqual({ exitCode: 0, rewoundGroups: ['ahead'] })
  expect(await world.offsets()).toEqual([2, 2, 1])
})

it('rewinds a group once the session of a member that has died is over', async () => {
  await using world = await startWithGroupAhead()
  const join = {
    groupId: 'ahead',
    sessionTimeoutMs: 45_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
  }
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
  const client = world.client()
  const { memberId } = await world.settled(
    client.request(null, joinGroup, { ...join, protocols, memberId: '' }),
  )
  await world.settled(client.request(null, joinGroup, { ...join, protocols, memberId }))

  expect((await sluiceIn(world, 'group rewind')).exitCode).toBe(0)
  expect(await world.offsets()).toEqual([2, 2, 1])
})

it('fails for a group that keeps its members, and prints the command that rewinds it', async () => {
  await using world = await startWithGroupAhead()
  const consumer = new Client(world.client()).consumer({ groupId: 'ahead', topics: ['c'] })
  await world.settled(consumer.poll())
  const { errors, exitCode } = await sluiceIn(world, 'group rewind')
  expect({ exitCode, errors }).toEqual({ exitCode: 1, errors: expect.stringContaining('still has members') })

  await sluiceIn(world, `${/^ {2}sluice (.*)/m.exec(errors)[1]} --execute`)
  expect((await world.offsets())[0]).toBe(2)
})
