import { describe, expect, it, vi } from 'vitest'
import { BackupLeader } from '../../../../src/broker/backup/backup-leader.ts'
import { BackupWatch } from '../../../../src/broker/backup/backup-watch.ts'
import { LeaderTerm } from '../../../../src/broker/backup/leader-term.ts'
import { PointTaker } from '../../../../src/broker/backup/point-taker.ts'
import { RetryableBackupError } from '../../../../src/broker/object-store/errors.ts'
import { privateResourceType } from '../../../../src/coordination/metadata/private-resources.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { stepAction } from '../../../../src/protocol/extensions/backup.ts'
import { AS_OF_UNKNOWN } from '../../../../src/protocol/stored/backup.ts'
import { backupKeys } from '../../../../src/storage/backup/backup-store.ts'
import { UnreadableObject } from '../../../../src/storage/object-store/blocks.ts'
import { watch } from '../../../support/manual-clock.ts'
import { fakeBroker, firstArguments, IDENTITY, idOf, lead, OUTAGE, reportOf, respond } from './support.ts'

async function start(configs = {}) {
  const env = fakeBroker(configs)
  const execute = vi.fn(async (step) => respond(step))
  const leader = new BackupLeader(env.services, env.store, { execute }, IDENTITY, env.guard)
  await env.clock.advance(100_000)
  const running = watch(leader.run())
  await env.clock.advance()
  const stepsOf = (action) => firstArguments(execute).filter((step) => step.action === action)
  const sweepCount = () =>
    firstArguments(env.store.objects.list).filter((key) => key.includes('/data/')).length
  return {
    ...env,
    leader,
    running,
    execute,
    stepsOf,
    sweepCount,
    cutCount: () => stepsOf(stepAction.hold).length,
  }
}

describe('the backup leader', () => {
  it('takes a point per interval, and sweeps with every tenth', async () => {
    const { clock, cutCount, sweepCount, store, log } = await start({ 'backup.interval.ms': 1_000 })
    await clock.advance(9_999)
    expect([cutCount(), sweepCount()]).toEqual([10, 1])
    await clock.advance(1)
    expect([cutCount(), sweepCount()]).toEqual([11, 2])
    expect(store.writeCatalog).toHaveBeenCalledTimes(12)
    expect(firstArguments(log.info)).toEqual([expect.stringContaining('Starting the backup')])
  })

  it('follows a shortened interval, and replaces a damaged point at once', async () => {
    const { clock, configs, cutCount, leader } = await start()
    configs['backup.interval.ms'] = 1_000
    await clock.advance(3_000)
    expect(cutCount()).toBe(2)
    leader.renewPoint()
    await clock.advance()
    expect(cutCount()).toBe(3)
  })

  it('spreads uploads, except for a requested point, which it takes at once', async () => {
    const { clock, quorum, leader, stepsOf, bucket, cutCount } = await start()
    quorum.setTopic('a')
    bucket.set(backupKeys.pack(quorum.state.backupId, idOf('a10')), 'records')
    await clock.advance(2_000)
    const { sequence, point } = leader.requestPoint(0)
    expect(point).toBeUndefined()
    expect(leader.requestPoint(999).sequence).toBe(sequence)
    await clock.advance()
    expect(leader.requestPoint(sequence).point).toMatchObject({ sequence, isRequested: true })
    await clock.advance(2_000)
    expect(stepsOf(stepAction.upload).map(({ spreadMs }) => spreadMs)).toEqual([1_600, 0, 0, 1_600])
    expect(cutCount()).toBe(2)
  })

  it('does not return a point whose cut began before the request', async () => {
    const { clock, leader, execute, cutCount } = await start()
    const hold = Promise.withResolvers()
    execute.mockReturnValueOnce(hold.promise)
    await clock.advance(60_000)
    const { sequence } = leader.requestPoint(0)
    hold.resolve({})
    await clock.advance()
    expect(leader.requestPoint(sequence).point.isRequested).toBe(true)
    expect(cutCount()).toBe(3)
  })

  it('records the progress of a long upload once per interval', async () => {
    const { clock, quorum, execute, store } = await start()
    const behind = { partitions: [{ ...reportOf('a', 0, 5), isDone: false }], pendingBytes: 77 }
    execute.mockImplementation(() => new Promise((resolve) => clock.schedule(1_000, () => resolve(behind))))
    quorum.setTopic('a')
    store.writeCatalog.mockClear()
    await clock.advance(59_999)
    expect(quorum.state.pendingBytes).toBe(0)
    await clock.advance(1)
    expect(quorum.state.pendingBytes).toBe(77)
    await clock.advance(5_000)
    expect(store.writeCatalog).toHaveBeenCalledOnce()
  })

  it('backs off, and warns of a transient failure only at the fourth attempt in a row', async () => {
    const { clock, quorum, execute, leader, log } = await start()
    for (const round of [1, 2]) {
      execute.mockRejectedValue(new RetryableBackupError('Busy'))
      leader.renewPoint()
      await clock.advance(1_399)
      expect(quorum.state.problem).toBe(null)
      await clock.advance(1)
      expect(quorum.state.problem).toBe('Broker 1: Busy')
      await clock.advance(2_000)
      expect(log.warn).toHaveBeenCalledTimes(round)

      execute.mockImplementation(respond)
      await clock.advance(4_000)
      expect(firstArguments(log.info).filter((text) => text.includes('work again'))).toHaveLength(round)
    }
  })

  it('reports a failed write at once, and then sweeps every 10 s', async () => {
    const { clock, quorum, store, sweepCount } = await start()
    store.writeManifest.mockRejectedValue(OUTAGE)
    await clock.advance(60_000)
    expect([quorum.state.problem, sweepCount()]).toEqual([OUTAGE.message, 2])
    await clock.advance(10_000)
    expect(sweepCount()).toBe(2)
    await clock.advance(13_000)
    expect(sweepCount()).toBe(4)
  })

  it('quietly begins a new term after it was fenced', async () => {
    const { clock, quorum, services, log } = await start()
    const { state } = await LeaderTerm.begin(services)
    await clock.advance(60_200)
    expect(quorum.state.epoch).toBeGreaterThan(state.epoch)
    expect(quorum.state.newestPointMs).toBe(clock.wallMs())
    expect(log.warn).not.toHaveBeenCalled()
  })

  it.each([
    ['a lower broker joins', ({ quorum }) => quorum.setBroker(0)],
    ['it is closed', ({ leader }) => leader.close()],
  ])('rejects tasks and takes no points when %s', async (_, change) => {
    const env = await start()
    const task = watch(env.leader.submit(async () => {}))
    change(env)
    await env.clock.advance(60_000)
    expect(task.value.code).toBe(errorCode.NOT_LEADER_OR_FOLLOWER)
    expect(env.leader.requestPoint(0)).toEqual({ sequence: 0, point: undefined })
    expect(env.cutCount()).toBe(1)
  })

  it('stops at once when it is closed, and rejects a task that arrives meanwhile', async () => {
    const idle = await start()
    idle.leader.close()
    await idle.clock.advance()
    expect([idle.running.state, idle.clock.timerCount]).toEqual(['resolved', 0])

    const { leader } = await start()
    leader.close()
    await expect(leader.submit(async () => {})).rejects.toThrow('does not lead')
  })

  it('rejects waiting tasks when it is closed during a step, and does not warn of that step', async () => {
    const { leader, execute, clock, log } = await start()
    const hold = Promise.withResolvers()
    execute.mockReturnValueOnce(hold.promise)
    await clock.advance(60_000)
    const task = leader.submit(async () => {})
    leader.close()
    await expect(task).rejects.toThrow('does not lead')
    hold.reject(OUTAGE)
    await clock.advance(1_000)
    expect(log.warn).not.toHaveBeenCalled()
  })

  it('runs tasks without a ledger once backups are off', async () => {
    const { leader, configs, clock } = await start()
    const task = vi.fn(async () => {})
    watch(leader.submit(task))
    configs['backup.enable'] = false
    await clock.advance()
    await leader.submit(task)
    expect(task.mock.lastCall[0].ledger).toBe(null)
  })

  it('commits nothing while backups are off, and fails tasks if it cannot open the backup', async () => {
    const { leader, configs, controller, store } = await start({ 'backup.enable': false })
    expect(controller.call).not.toHaveBeenCalled()
    configs['backup.enable'] = true
    store.objects.list.mockRejectedValue(OUTAGE)
    await expect(leader.submit(async () => {})).rejects.toBe(OUTAGE)
  })
})

async function openTaker(configs = {}) {
  const env = await lead(fakeBroker(configs))
  env.quorum.setTopic('a', [0])
  const onUpload = vi.fn(respond)
  const execute = vi.fn((step) => (step.action === stepAction.upload ? onUpload(step) : respond(step)))
  const client = {
    async sendEach(steps, take = () => {}) {
      for (const [brokerId, step] of steps) take(execute(step), brokerId)
    },
  }
  const taker = new PointTaker(env, env.ledger, { quick: client, slow: client })
  const takeAfterGrace = async () => {
    for (const ms of [4_999, 1]) {
      await expect(taker.take(false)).rejects.toThrow('has no leader')
      await env.clock.advance(ms)
    }
    return await taker.take(false)
  }
  return { ...env, taker, execute, onUpload, takeAfterGrace }
}

describe('a point', () => {
  it('releases commits before its upload, and is complete with broker 0 as a leader', async () => {
    const { taker, execute } = await openTaker()
    expect(await taker.take(false)).toMatchObject({
      staleCount: 0,
      manifest: { partitions: [{ endOffset: 10 }] },
    })
    const { hold, cut, release, upload, finish } = stepAction
    expect(firstArguments(execute).map(({ action }) => action)).toEqual([
      hold,
      cut,
      cut,
      cut,
      release,
      upload,
      finish,
    ])
    expect(firstArguments(execute)[0].offline).toEqual([])
  })

  it.each([
    ['A leader changed before', ({ onUpload }) => onUpload.mockReturnValue({ partitions: [] })],
    [
      'do not reach its cut',
      ({ onUpload }) => onUpload.mockReturnValue({ partitions: [reportOf('a', 0, 9)] }),
    ],
    ['do not reach', ({ onUpload }) => onUpload.mockReturnValue({ partitions: [reportOf('a', 1, 10)] })],
    ['A leader changed or was not ready', ({ quorum }) => quorum.setTopic('a', [0], 1)],
    ['Deposed', lead],
  ])('fails with "%s", and ends its cut', async (message, injectFault) => {
    const env = await openTaker()
    await injectFault(env)
    await expect(env.taker.take(false)).rejects.toThrow(message)
    expect(env.execute.mock.lastCall[0].action).toBe(stepAction.finish)
  })

  it('dates an offline copy by the last point, and logs each change once', async () => {
    const { taker, ledger, quorum, log, store, takeAfterGrace } = await openTaker()
    const complete = await taker.take(false)
    await ledger.write(complete)
    quorum.setTopic('a', [-1])
    expect(await takeAfterGrace()).toMatchObject({ staleCount: 1, staleAsOfMs: complete.timeMs })
    store.readManifest
      .mockRejectedValueOnce(new UnreadableObject('key', 'is corrupt'))
      .mockRejectedValue(OUTAGE)
    expect((await taker.take(false)).staleAsOfMs).toBe(AS_OF_UNKNOWN)
    await expect(taker.take(false)).rejects.toBe(OUTAGE)
    expect(log.warn).toHaveBeenCalledOnce()

    quorum.setTopic('a')
    await taker.take(false)
    expect(log.info).toHaveBeenLastCalledWith('Restore points are complete again')
  })

  it.each([
    [10, /a-9$/],
    [12, /a-9 and 2 more$/],
  ])('names ten of %i offline partitions', async (count, text) => {
    const { quorum, log, takeAfterGrace } = await openTaker()
    quorum.setTopic('a', Array(count).fill(-1))
    await takeAfterGrace()
    expect(log.warn.mock.lastCall[0]).toMatch(text)
  })

  it('refuses an offline copy with a gap', async () => {
    const { quorum, upload, takeAfterGrace } = await openTaker()
    upload('a', 5, 10)
    quorum.setTopic('a', [-1])
    await expect(takeAfterGrace()).rejects.toThrow('has a gap')
  })

  it('drops the extents of an offline copy that tiered storage has taken over', async () => {
    const { quorum, upload, ledger, takeAfterGrace } = await openTaker()
    upload('a', 0, 5)
    upload('a', 5, 10)
    const tier = JSON.stringify({ endOffset: 5, isUnsure: true })
    quorum.setConfig(privateResourceType.tiering, idOf('a'), '0', tier)
    quorum.setTopic('a', [-1])
    const [copy] = (await takeAfterGrace()).manifest.partitions
    expect(JSON.parse(copy.tier).isUnsure).toBe(false)
    for (const one of [copy, ledger.copies[0]])
      expect(one).toMatchObject({ startOffset: 5, extents: [{ baseOffset: 5 }] })
  })

  it.each([
    [3, 'a5'],
    [5, 'new'],
    [7, 'new'],
  ])('keeps the longer copy of a log that is unreadable from %i', async (offset, pack) => {
    const { taker, upload, onUpload } = await openTaker()
    upload('a', 0, 5)
    onUpload.mockReturnValue({ partitions: [{ ...reportOf('a', 0, offset, 'new'), isUnreadable: true }] })
    const { staleCount, manifest } = await taker.take(false)
    expect([staleCount, manifest.partitions[0].extents[0].packId]).toEqual([1, idOf(pack)])
    expect(firstArguments(onUpload).map(({ uploads }) => uploads[0].sizeBytes)).toEqual([100, 0])
  })
})

describe('uploads between points', () => {
  it('skip an unreadable log for ten minutes', async () => {
    const { taker, onUpload, clock } = await openTaker()
    await clock.advance(100)
    onUpload.mockReturnValueOnce({
      partitions: [{ ...reportOf('a', 0, 5), isUnreadable: true }],
      pendingBytes: 9,
    })
    await taker.catchUp()
    await clock.advance(600_000)
    expect([await taker.catchUp(), taker.pendingBytes]).toEqual([true, 0])
    expect(onUpload).toHaveBeenCalledOnce()
    await clock.advance(1)
    await taker.catchUp()
    expect(onUpload.mock.lastCall[0].uploads).toMatchObject([{ sizeBytes: 100 }])
  })

  it('name 10,000 partitions per request, and start again after a failure', async () => {
    const { taker, onUpload, quorum } = await openTaker()
    quorum.setTopic('a', Array(10_001).fill(0))
    onUpload.mockReturnValue({ partitions: [] }).mockImplementationOnce(() => {
      throw OUTAGE
    })
    await expect(taker.catchUp()).rejects.toBe(OUTAGE)
    expect([await taker.catchUp(), await taker.catchUp()]).toEqual([false, true])
    expect(firstArguments(onUpload).map(({ uploads }) => uploads.length)).toEqual([10_000, 10_000, 1])
  })
})

it('records and logs once that backups have stopped, and catches up with a change during the commit', async () => {
  const { services, quorum, controller, clock, log } = fakeBroker()
  services.config.nodeId = 0
  quorum.setBroker(0)
  quorum.setState({ backupId: 'backup' })
  const backupWatch = new BackupWatch(services)
  backupWatch.onMetadataChanged()
  backupWatch.onMetadataChanged()
  expect(quorum.state.stop).toEqual({ brokerId: 0, isIntended: false })

  services.config.statics = new Map([['backup.enable', 'false']])
  quorum.setBroker(2)
  backupWatch.onMetadataChanged()
  expect(controller.call).toHaveBeenCalledOnce()
  await clock.advance()
  expect(quorum.state).toMatchObject({ revision: 2, stop: { isIntended: true } })
  expect(log.warn).toHaveBeenCalledOnce()
})
