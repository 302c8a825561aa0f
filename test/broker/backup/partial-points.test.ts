/** Points that are taken while partitions are offline or unreadable. */
import { describe, expect, it } from 'vitest'
import { DATA } from '../../../src/simulation/simulated-node.ts'
import { createArchive, range, SWEPT_MS, startArchive } from '../tiering/support/archive.ts'
import {
  json,
  RESTORE,
  send,
  successorOf,
  valuesOf,
  warningsOf,
  withoutWriterWarning,
} from './support/shop.ts'
import { startStage } from './support/stage.ts'

const logLines = ({ simulation }, text: string) =>
  simulation.transcript.lines.filter((line) => line.includes(text))
const commit = (stage, topic: string, offset: number) =>
  stage.run(stage.admin.alterGroupOffsets('billing', [{ topic, partition: 0, offset }]))
const committed = async (stage, topic: string) =>
  (await stage.run(stage.admin.listGroupOffsets('billing'))).find((one) => one.topic === topic).offset

/** The only replica of `lone` is on that broker, and `orders` is on all. */
async function startWithLone({ brokerId = 3, settings = {}, topics = [] } = {}) {
  const stage = await startStage({ settings: { 'balancer.enable': 'false', ...settings } })
  await stage.run(
    stage.admin.createTopics([
      { name: 'lone', replicas: [[brokerId]] },
      { name: 'orders', partitions: 1 },
      ...topics,
    ]),
  )
  await send(stage, 'lone', ['a', 'b'])
  return Object.assign(stage, {
    point: await json(stage, 'backup create'),
    stopLone: () => stage.run(stage.simulation.node(brokerId).stop()),
  })
}

async function createPartial(stage) {
  const { output, errors, exitCode } = await stage.sluice('backup create --json --timeout 40s')
  expect(errors).toContain('The point is partial: it lacks')
  expect(exitCode).toBe(1)
  return JSON.parse(output)
}

async function restore(stage, restored = successorOf(stage)) {
  const { output, errors } = await restored.sluice(`${RESTORE} --execute --json`)
  await restored.simulation.start()
  return Object.assign(restored, { plan: JSON.parse(output), errors })
}

async function takeJobs(stage, count: number) {
  const consumer = stage.client.shareConsumer({ groupId: 'jobs', topics: ['lone'] })
  const values = []
  await stage.until(async () => {
    const jobs = await stage.run(consumer.poll({ timeoutMs: 500 }))
    await stage.run(Promise.all(jobs.map((job) => job.accept())))
    values.push(...jobs.map(({ value }) => String(value)))
    return values.length >= count
  })
  await stage.run(consumer.close())
  return values
}

describe('an offline partition', () => {
  it('does not matter if it is excluded, and its groups skip nothing', async () => {
    using stage = await startWithLone({ settings: { 'backup.exclude.topics': 'lo*' } })
    await send(stage, 'lone', ['c'])
    await commit(stage, 'lone', 3)
    await stage.stopLone()
    expect(await json(stage, 'backup create --timeout 4s')).toMatchObject({ staleCount: 0, staleAsOf: null })
    await json(stage, 'backup status')

    using restored = await restore(stage)
    expect(withoutWriterWarning(restored.errors)).toBe('')
    expect(await restored.read('lone')).toEqual([{ startOffset: 2, endOffset: 2, records: [] }])
    expect(await committed(restored, 'lone')).toBe(2)
  })

  it('keeps its last copy, and restored groups and share groups continue at its end', async () => {
    using stage = await startWithLone({ brokerId: 1 })
    await stage.run(
      stage.admin.alterConfigs([
        { type: 'group', name: 'jobs', set: { 'share.auto.offset.reset': 'earliest' } },
      ]),
    )
    await send(stage, 'lone', ['c', 'd'])
    await commit(stage, 'lone', 4)
    await takeJobs(stage, 4)
    await stage.stopLone()
    await send(stage, 'orders', ['x', 'y', 'z'])
    await commit(stage, 'orders', 3)
    expect(await createPartial(stage)).toMatchObject({ staleCount: 1, staleAsOf: stage.point.time })
    expect((await stage.sluice('backup list')).output).toContain(`1 partition, from ${stage.point.time}`)

    using restored = await restore(stage)
    expect(restored.plan.stalePartitions).toEqual([
      { topic: 'lone', partition: 0, endOffset: 2, asOf: stage.point.time },
    ])
    expect(restored.errors).toMatch(
      /lone-0 is from .* offset 2 on are lost.*may not be whole. Source connectors/s,
    )
    expect(valuesOf(await restored.read('orders'))).toEqual([['x', 'y', 'z']])
    expect([await committed(restored, 'lone'), await committed(restored, 'orders')]).toEqual([2, 3])
    await send(restored, 'lone', ['e', 'f', 'g'])
    expect(await takeJobs(restored, 1)).toEqual(['e', 'f', 'g'])

    expect((await stage.sluice('topic restore lone --as copy')).errors).toContain('The point is partial')
    expect(valuesOf(await stage.read('copy'))).toEqual([['a', 'b']])
    expect(await committed(stage, 'copy')).toBe(2)
  })

  it('fails the status, becomes overdue, and keeps the last complete point until it returns', async () => {
    using stage = await startWithLone({
      settings: { 'backup.interval.ms': '2000', 'backup.retention.ms': '4000' },
    })
    await stage.stopLone()
    const { staleAsOf } = await createPartial(stage)
    const status = await stage.sluice('backup status --json')
    expect([status.exitCode, JSON.parse(status.output).isOverdue]).toEqual([1, false])
    expect(await warningsOf(stage)).toContainEqual(
      expect.stringMatching(/partitions: 1, of which the oldest copy is \d+ s old/),
    )
    await stage.until(async () => (await stage.sluice('backup status')).output.includes('(overdue)'))
    expect(logLines(stage, 'unreadable partitions: lone-0')).toHaveLength(1)

    stage.simulation.node(1).kill()
    await stage.run(stage.simulation.node(1).start())
    expect(await createPartial(stage)).toMatchObject({ staleAsOf })
    const [oldest, next] = await json(stage, 'backup list')
    expect([oldest.time, oldest.staleCount, next.staleCount]).toEqual([staleAsOf, 0, 1])
    await json(stage, `backup verify --point ${oldest.id}`)

    await stage.simulation.start()
    await stage.until(() => json(stage, 'backup status'))
    expect(await json(stage, 'backup list')).not.toContainEqual(oldest)
    expect(logLines(stage, 'Restore points are complete again')).toHaveLength(1)
  })

  it('makes no point partial if it returns within seconds', async () => {
    using stage = await startWithLone({ settings: { 'backup.interval.ms': '1000' } })
    for (const _ of range(0, 2)) {
      await stage.stopLone()
      await stage.simulation.pass(2_500)
      await stage.simulation.start()
      await stage.until(() => json(stage, 'backup create'))
    }
    expect((await stage.sluice('backup list')).output).not.toMatch(/stale/i)
  })

  it('is overdue at once if it was never uploaded', async () => {
    using stage = await startWithLone()
    await stage.run(stage.admin.createTopics([{ name: 'new', replicas: [[3]] }]))
    await stage.stopLone()
    expect(await createPartial(stage)).toMatchObject({ staleCount: 2, staleAsOf: null })
    expect((await stage.sluice('backup status')).output).toMatch(/overdue.*incomplete or missing/s)
    await json(stage, 'backup verify')
  })

  it('does not hold up points with a commit that waits for its marker', async () => {
    using stage = await startWithLone()
    const stopped = Promise.withResolvers()
    const sent = Promise.withResolvers()
    const committing = stage.client.producer({ transactionalId: 'pay' }).transaction(async (transaction) => {
      for (const topic of ['lone', 'orders']) await transaction.send(topic, { value: 'paid' })
      sent.resolve()
      await stopped.promise
    })
    await stage.run(sent.promise)
    await stage.stopLone()
    stopped.resolve()
    await stage.run(committing)
    await createPartial(stage)

    using restored = await restore(stage)
    expect(restored.errors).toContain('may not be whole')
    expect(valuesOf(await restored.read('orders'))).toEqual([['paid']])
    expect(valuesOf(await restored.read('lone'))).toEqual([['a', 'b']])
  })

  it('of a coordinator makes the point partial', async () => {
    const configs = { 'cleanup.policy': 'compact' }
    const topics = ['__consumer_offsets', '__transaction_state'].map((name) => ({
      name,
      replicas: [[2], [2]],
      configs,
    }))
    using stage = await startWithLone({ topics })
    await commit(stage, 'lone', 1)
    const { time } = await json(stage, 'backup create')
    await commit(stage, 'lone', 2)
    await stage.run(stage.simulation.node(2).stop())
    expect(await createPartial(stage)).toMatchObject({ staleCount: 4, staleAsOf: time })

    using restored = await restore(stage)
    expect(restored.errors).toContain('__transaction_state-0 was offline, so a commit')
    expect(restored.errors).toContain(`__consumer_offsets-1 is from ${time}. Its groups read records again`)
    expect(await committed(restored, 'lone')).toBe(1)
  })

  it('that is tiered has the segments that were uploaded since, and they stay pinned', async () => {
    using archive = await startArchive({ nodes: 3, replicas: [[3]], settings: { 'backup.enable': 'true' } })
    await archive.json('backup create')
    await archive.write(55, 75)
    await archive.until(async () => (await archive.offsetAt(-6)) === 70)
    await archive.run(archive.simulation.node(3).stop())
    await createPartial(archive)
    await archive.run(archive.admin.deleteTopics(['t']))
    await archive.simulation.pass(SWEPT_MS)

    using restored = await restore(archive, createArchive({ seed: 2, objects: archive.store.objects }))
    expect(await restored.numbers()).toEqual(range(0, 70))
  })
})

describe('a corrupt log without another replica', () => {
  function corrupt({ simulation }, value: string) {
    const node = simulation.node(3)
    const position = node.segmentBytes('lone', 0).indexOf(value)
    node.disk.corrupt(`${DATA}/lone-0/${'0'.repeat(20)}.log`, position, Buffer.from('#'.repeat(value.length)))
  }

  async function emptyCaches(stage) {
    await stage.stopLone()
    await stage.simulation.start()
  }

  it('keeps its last copy, and the others are backed up', async () => {
    using stage = await startWithLone()
    await send(stage, 'lone', ['unlucky', 'd'])
    await send(stage, 'orders', ['x'])
    await emptyCaches(stage)
    corrupt(stage, 'unlucky')
    expect(await createPartial(stage)).toMatchObject({ staleCount: 1, staleAsOf: stage.point.time })

    using restored = await restore(stage)
    expect(valuesOf(await restored.read('lone'))).toEqual([['a', 'b']])
    expect(valuesOf(await restored.read('orders'))).toEqual([['x']])
  })

  it('keeps its whole copy when a renewal of several steps meets the corruption', async () => {
    const settings = { 'backup.retention.ms': '300000', 'backup.throttle.bytes.per.second': '1000000' }
    using stage = await startWithLone({ settings })
    const values = range(10, 50).map((number) => `value-${number}`)
    const producer = stage.client.producer({ compression: 'none' })
    for (const key of values) await stage.run(producer.send('lone', { key, value: key.padEnd(600_000) }))
    await stage.until(() => json(stage, 'backup create'), 200_000)
    await emptyCaches(stage)
    corrupt(stage, values[35])

    // The copy of a topic that gets a deadline is renewed at once.
    await stage.run(
      stage.admin.alterConfigs([{ type: 'topic', name: 'lone', set: { 'cleanup.policy': 'compact' } }]),
    )
    await stage.until(() => logLines(stage, 'Cannot upload lone-0').length > 0, 200_000)
    await json(stage, 'backup create')

    using restored = await restore(stage)
    const [{ records }] = await restored.read('lone')
    expect(records.slice(2).map(({ key }) => key)).toEqual(values)
  })

  it('is still backed up completely if the copy has the corrupt records', async () => {
    using stage = await startWithLone()
    // Enough points for a merge, which reads the corrupt records again.
    const values = range(10, 80).map((number) => `value-${number}`)
    for (const value of values) {
      await send(stage, 'lone', [value])
      await json(stage, 'backup create')
      if (value !== values[2]) continue
      await emptyCaches(stage)
      corrupt(stage, values[0])
    }
    expect(logLines(stage, 'Cannot upload lone-0')).toHaveLength(1)

    using restored = await restore(stage)
    expect(valuesOf(await restored.read('lone'))).toEqual([['a', 'b', ...values]])
  })
})
