/** Restores, standbys, global tables and local files, in virtual time. */
import { describe, expect, it } from 'vitest'
import { StoreUnavailableError } from '../../src/streams/index.ts'
import { LocalState } from '../../src/streams/runtime/local-state.ts'
import { Restorer } from '../../src/streams/runtime/restorer.ts'
import { MemoryBackend } from '../../src/streams/state/backend.ts'
import { clicks, counting, memoryDisk, names, ONE_PARTITION, out, simulated, topologyOf } from './support.ts'

const DAY_MS = 86_400_000
const pair = (x, y) => `${x}${y}`

describe('a restore', () => {
  /** The changelog has five records, which leave a=2 and c=1. The local state has only `local`. */
  async function restoring(checkpoint?, discardState = []) {
    const cluster = await simulated(['log', 'out'])
    const { world, send } = cluster
    const written = [
      ['a', '1'],
      ['b', '1'],
      ['a', '2'],
      ['b', null],
      ['c', '1'],
    ]
    await send('log', ...written.map(([key, value]) => ({ key, value })))
    const backend = new MemoryBackend()
    if (checkpoint)
      backend.write([['local', '1']], {
        topicId: 'id',
        ...checkpoint,
        wallMs: world.nowMs - (checkpoint.ageMs ?? 0),
      })
    const store = { topic: 'log', partition: 0, topicId: 'id', definition: { name: 's' }, backend }
    const events = []
    const restorer = new Restorer(world.client(), (event) => events.push(event), discardState)
    const ended = restorer.run().catch((error) => error)
    const content = () =>
      backend
        .scan({ from: '', to: '~' }, 9)
        .map((entry) => entry.join('='))
        .join(' ')
    const reasons = () => events.flatMap(({ reason }) => reason ?? [])
    return { ...cluster, store, restorer, events, ended, content, reasons }
  }

  it.each([
    ['starts at the beginning without local state', undefined, 'a=2 c=1', []],
    ['continues at the checkpoint', { offset: 4 }, 'c=1 local=1', []],
    ['keeps state that is up to date', { offset: 5 }, 'local=1', []],
    ['keeps old state that lacks only a marker', { offset: 4, ageMs: 2 * DAY_MS }, 'c=1 local=1', []],
    [
      'keeps state that is behind for less than a day',
      { offset: 3, ageMs: DAY_MS - 5_000 },
      'c=1 local=1',
      [],
    ],
    [
      'discards state that is behind for longer',
      { offset: 3, ageMs: DAY_MS + 1 },
      'a=2 c=1',
      ['it is so old that compaction may have removed deletions since'],
    ],
    [
      'discards state that is ahead of the last commit',
      { offset: 6, committedEnd: 5 },
      'a=2 c=1',
      ['it is ahead of its changelog'],
    ],
    [
      'discards the state of another topic',
      { offset: 5, topicId: 'old' },
      'a=2 c=1',
      ['its changelog was deleted and created again'],
    ],
  ])('%s', async (_title, checkpoint, expected, expectedReasons) => {
    const { store, restorer, until, content, reasons, events } = await restoring(checkpoint)
    restorer.follow(store, checkpoint?.committedEnd)
    expect([restorer.isRestored(store), restorer.lagOf(store)]).toEqual([false, null])
    await until(() => restorer.isRestored(store))
    expect([content(), reasons(), restorer.lagOf(store), store.backend.checkpoint.offset]).toEqual([
      expected,
      expectedReasons,
      0,
      5,
    ])
    expect(events.at(-1)).toEqual({ type: 'restore', store: 's', partition: 0, offset: 5, endOffset: 5 })
  })

  it.each([
    ['its end', { offset: 6 }, 0, 'ends at offset 5, and had 6'],
    ['records that the state lacks', { offset: 1 }, 3, 'has lost its records before offset 3'],
    ['its start, and the state is old', { offset: 3, ageMs: 2 * DAY_MS }, 3, 'before offset 3'],
    ['its start, and there is no state', undefined, 3, 'before offset 3'],
  ])(
    'leaves the state alone and waits if the changelog has lost %s',
    async (_, checkpoint, offset, reason) => {
      const { world, client, store, restorer, content } = await restoring(checkpoint)
      await world.settled(client.admin.deleteRecords([{ topic: 'log', partition: 0, offset }]))
      restorer.follow(store, 6)
      await world.advance('3s')
      expect([restorer.isRestored(store), content()]).toEqual([false, checkpoint ? 'local=1' : ''])
      expect(restorer.waitOf(store)).toContain(reason)
    },
  )

  it('discards state whose offset the changelog no longer has, if the user agrees', async () => {
    const { world, client, store, restorer, until, content, reasons } = await restoring({ offset: 1 }, ['s'])
    await world.settled(client.admin.deleteRecords([{ topic: 'log', partition: 0, offset: 3 }]))
    restorer.follow(store)
    await until(() => restorer.isRestored(store))
    expect([content(), reasons()]).toEqual(['c=1', ['its changelog no longer has its offset']])
  })

  it('waits for the end that the last commit recorded, and reports once a second', async () => {
    const { world, send, store, restorer, events } = await restoring()
    restorer.follow(store, 6)
    await world.advance(2_500)
    expect([restorer.isRestored(store), events.length]).toEqual([false, 3])
    await send('log', { value: 'without a key' })
    await world.advance(200)
    expect([restorer.isRestored(store), events.length]).toEqual([true, 4])
  })

  it('follows the changelog in silence afterwards, and writes nothing once it is told to stop', async () => {
    const { world, send, store, restorer, until, content, events, ended } = await restoring()
    restorer.follow(store)
    await until(() => restorer.isRestored(store))
    const count = events.length
    await send('log', { key: 'd', value: '1' })
    await world.advance(1_500)
    restorer.unfollow(store)
    await send('log', { key: 'e', value: '1' })
    await world.advance(500)
    expect([content(), events.length, restorer.isFollowing(store)]).toEqual(['a=2 c=1 d=1', count, false])
    await world.settled(restorer.close())
    expect(await world.settled(ended)).toBeUndefined()
  })

  it.each(['ListOffsets', 'Fetch'])('outlasts a partition without a leader in %s', async (api) => {
    const { world, store, restorer, until, content } = await restoring()
    const fault = world.fail(api, { code: 'NOT_LEADER_OR_FOLLOWER', topic: 'log' })
    restorer.follow(store)
    await world.advance('1s')
    expect([restorer.isRestored(store), restorer.lagOf(store)]).toEqual([false, api === 'Fetch' ? 5 : null])
    expect(fault.count).toBeLessThan(30)
    fault.end()
    await until(() => restorer.isRestored(store))
    expect(content()).toBe('a=2 c=1')
  })

  it.each([
    ['OFFSET_OUT_OF_RANGE', undefined, 'Cannot restore s'],
    ['TOPIC_AUTHORIZATION_FAILED', { offset: 1 }, 'log'],
  ])('fails on %s if discarding cannot help', async (code, checkpoint, message) => {
    const { world, store, restorer, ended, reasons } = await restoring(checkpoint)
    world.fail('Fetch', { code, topic: 'log' })
    restorer.follow(store)
    expect([(await world.settled(ended)).message, reasons()]).toEqual([expect.stringContaining(message), []])
  })
})

describe('tasks', () => {
  const rolesOf = ({ streams }) => streams.metrics().tasks.map(({ id, role }) => `${id} ${role}`)

  it('run while another one restores, which takes no input until it has finished', async () => {
    const { world, start, send, received } = await simulated(ONE_PARTITION)
    const topology = () =>
      topologyOf((builder) => {
        builder.stream(clicks).groupByKey().count({ name: 'counts' }).toStream().to(out)
        builder.stream(names).to(out)
      })
    const first = start(topology())
    await send(clicks, { key: 'a', value: 1 })
    await world.advance('1s')
    await first.close()
    const fault = world.fail('Fetch', { code: 'NOT_LEADER_OR_FOLLOWER', topic: 'app-counts-changelog' })
    const second = start(topology())
    await send(clicks, { key: 'a', value: 1 })
    await send(names, { key: 'n', value: 1 })
    await world.advance('2s')
    expect([received, second.streams.state, rolesOf(second)]).toEqual([
      ['a=1', 'n=1'],
      'restoring',
      ['0_0 restoring', '1_0 running'],
    ])
    expect(second.streams.metrics().tasks[0].lag).toBe(2)
    const answer = second.streams.query('counts').get('a', { timeoutMs: 100 })
    await expect(world.settled(answer)).rejects.toThrow(
      'Partition 0 of store counts is restoring, or has moved',
    )
    fault.end()
    await world.advance('3s')
    expect([received.at(-1), second.streams.state]).toEqual(['a=2', 'running'])
  })

  it('stay where they are while the new instance cannot catch up, and close their stores when they leave', async () => {
    const { world, start, click, until } = await simulated()
    const disk = memoryDisk()
    const first = start(counting(), { stateDirectory: disk })
    await click()
    await world.advance('1s')
    const fault = world.fail('ListOffsets', { code: 'NOT_LEADER_OR_FOLLOWER', topic: 'app-counts-changelog' })
    const second = start(counting())
    await world.advance('4s')
    expect([rolesOf(second), second.streams.metrics().rebalances, disk.opened.size]).toEqual([
      ['0_2 standby', '0_3 standby'],
      1,
      4,
    ])
    fault.end()
    await until(() => rolesOf(second).join() === '0_2 running,0_3 running')
    await world.advance('3s')
    expect([rolesOf(first), [...disk.opened], second.streams.metrics().rebalances]).toEqual([
      ['0_0 running', '0_1 running'],
      ['counts/0', 'counts/1'],
      2,
    ])
    expect(
      first.eventsOf('restore').filter(({ offset, endOffset }) => endOffset === 0 || offset > endOffset),
    ).toEqual([])
  })

  it('keep a standby up to date', async () => {
    const { world, start, send, until } = await simulated(ONE_PARTITION)
    const first = start(counting(), { standbyReplicas: 1 })
    await until(() => first.streams.state === 'running')
    const disk = memoryDisk()
    const second = start(counting(), { standbyReplicas: 1, stateDirectory: disk })
    await until(() => second.streams.state === 'running')
    await send(clicks, { key: 'a', value: 1 })
    await world.advance('1s')
    expect(second.streams.metrics().tasks).toEqual([
      { id: '0_0', role: 'standby', lag: 0, streamTimeMs: null, watermarkMs: null },
    ])
    expect(disk.backends.get('counts/0').get('da')).toContain('j1')
  })

  it("go only to instances with the leader's topology, until the leader is replaced", async () => {
    const { start, until } = await simulated(ONE_PARTITION)
    const first = start(topologyOf((builder) => builder.stream(clicks).to(out)))
    await until(() => first.streams.state === 'running')
    const second = start(topologyOf((builder) => builder.stream(clicks).filter(Boolean).to(out)))
    await until(() => second.streams.state === 'running')
    expect(second.eventsOf('assigned')).toEqual([{ type: 'assigned', active: [], standby: [] }])
    await first.close()
    await until(() => rolesOf(second).join() === '0_0 running')
  })

  it('lose their files ten minutes after they have left, unless they return', () => {
    const disk = memoryDisk()
    const topology = topologyOf((builder) => {
      builder.stream(clicks).groupByKey().count({ name: 'counts' })
      builder.stream(clicks).groupByKey().count({ name: 'volatile', storage: 'memory' })
      builder.globalTable(names, { name: 'global' })
    })
    const catalog = new Map(
      ['counts', 'volatile'].map((name) => [`app-${name}-changelog`, { id: name, partitionCount: 3 }]),
    )
    const state = new LocalState(topology, { applicationId: 'app', storage: 'rocksdb' }, catalog, disk)
    for (const store of ['global', 'removed']) disk.open({ store, partition: 0 })
    for (const id of ['0_0', '0_1', '0_2']) state.storesOf(id)
    for (const id of ['0_1', '0_2']) state.closeTask(id)
    const filesAt = (nowMs) => state.cleanUp(nowMs) ?? [...disk.backends.keys()].join(' ')
    expect([state.openTasks, state.localTasks]).toEqual([['0_0'], ['0_0', '0_1', '0_2']])
    expect(filesAt(0)).toBe('global/0 removed/0 counts/0 counts/1 counts/2')
    state.storesOf('0_2')
    expect(filesAt(599_999)).toBe('global/0 removed/0 counts/0 counts/1 counts/2')
    state.closeTask('0_2')
    expect(filesAt(600_000)).toBe('global/0 counts/0 counts/2')
    expect(() => state.storesOf('0_3')).toThrow('now has more than 3 partitions')
  })
})

describe('a global table', () => {
  const joining = () =>
    topologyOf((builder) =>
      builder
        .stream(clicks)
        .leftJoinGlobal(builder.globalTable(names, { name: 'g' }), (key) => key, pair)
        .to(out),
    )
  const row = { key: 'a', value: 'x', partition: 1 }

  it('is loaded before any task runs, and then follows its topic', async () => {
    const { world, start, send, received } = await simulated()
    await send(names, row, { value: 'without a key' })
    await send(clicks, { key: 'a', value: 1 })
    const fault = world.fail('Fetch', { code: 'NOT_LEADER_OR_FOLLOWER', topic: 'names' })
    const disk = memoryDisk()
    const { streams, close } = start(joining(), { stateDirectory: disk })
    await world.advance('1s')
    await expect(world.settled(streams.query('g').get('a', { timeoutMs: 0 }))).rejects.toThrow(
      StoreUnavailableError,
    )
    fault.end()
    await world.advance('3s')
    expect(await streams.query('g').range()).toMatchObject([{ key: 'a', value: 'x' }])
    await send(names, { ...row, value: null })
    await world.advance('1s')
    await send(clicks, { key: 'a', value: 2 })
    await world.advance('1s')
    await close()
    expect([received, disk.opened.size]).toEqual([['a=1x', 'a=2null'], 0])
  })

  it.each([
    ['continues from its files', () => ({}), 'local'],
    ['is loaded again if they are older than a day', ({ wallMs }) => ({ wallMs: wallMs - DAY_MS }), 'x'],
    ['is loaded again if its topic was recreated', () => ({ topicId: 'old' }), 'x'],
  ])('%s', async (_title, change, expected) => {
    const { world, start, send, until } = await simulated()
    const disk = memoryDisk()
    await send(names, row)
    const first = start(joining(), { stateDirectory: disk })
    await until(() => first.streams.state === 'running')
    await first.close()
    const backend = disk.backends.get('g/0')
    backend.write([['da', `${'\0'.repeat(7)}local`]], {
      ...backend.checkpoint,
      ...change(backend.checkpoint),
    })
    const { streams } = start(joining(), { stateDirectory: disk })
    expect(await world.settled(streams.query('g').get('a'))).toBe(expected)
  })

  it('stops at a bad record, or skips it without a dead letter', async () => {
    const { world, start, send, offsets } = await simulated()
    await send('names', { ...row, value: '{' }, { ...row, value: '1' })
    expect(await start(joining()).ended()).toMatchObject({ name: 'RecordError', topic: 'names', offset: 0 })
    const { streams } = start(joining(), { onError: { deadLetter: 'dead' } })
    expect([await world.settled(streams.query('g').get('a')), await offsets('dead')]).toEqual([1, [0]])
  })

  it('stops the instance if it may no longer be read, and does not delay a close while it loads', async () => {
    const { world, start, send, until } = await simulated()
    await send(names, row)
    const outage = world.fail('Fetch', { code: 'NOT_LEADER_OR_FOLLOWER', topic: 'names' })
    const loading = start(joining())
    await world.advance(500)
    await loading.close()
    expect(await loading.ended()).toBeUndefined()
    outage.end()
    const instance = start(joining())
    await until(() => instance.streams.state === 'running')
    world.fail('Fetch', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'names' })
    expect(await instance.ended()).toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
  })
})
