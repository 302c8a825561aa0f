/** The queue of new producers alone, with a budget that the test controls. */
import { expect, it, vi } from 'vitest'
import {
  PRODUCER_ADMISSION_TICK_MS,
  ProducerAdmission,
} from '../../../src/broker/partitions/producer-admission.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import { lowerLimits } from '../../services/limits.ts'
import { manualClock } from '../../support/manual-clock.ts'

const TICK_MS = PRODUCER_ADMISSION_TICK_MS

function start(turnsPerTick: number) {
  const clock = manualClock()
  const metrics = new MetricsRegistry()
  const budget = {
    limits: { entriesMax: 40 },
    countEntries: () => 30,
    slowsDown: (logSize) => logSize > 0,
    sweep: vi.fn(),
    turnsAfter: (elapsedMs) => (turnsPerTick * elapsedMs) / TICK_MS,
  }
  const admission = new ProducerAdmission(budget, clock, metrics)
  const admitted = []
  const closed = []
  const log = { producerCount: 1, producerEntry: (id) => (admitted.includes(Number(id)) ? {} : undefined) }

  const arrive = (id: number, fields = {}) => {
    const producer = {
      clientId: 'a',
      principal: 'User:a',
      partition: { isLeader: true, log },
      producerId: BigInt(id),
      sizeBytes: 10,
      request: {},
      connection: { close: () => closed.push(id) },
      isAbandoned: () => false,
      ...fields,
    }
    return admission.admit(producer)?.then(() => closed.includes(id) || admitted.push(id)) ?? null
  }
  const tick = async () => {
    await clock.advance(TICK_MS)
    return [...admitted]
  }
  const values = () => metrics.snapshot().map(({ samples }) => samples[0].value)
  return { admission, budget, log, arrive, tick, admitted, closed, values }
}

it('admits in the order of arrival, and counts only the writes that wait', async () => {
  const { log, arrive, tick, values } = start(1)
  expect(arrive(0, { partition: { log: { ...log, producerCount: 0 } } })).toBeNull()
  for (const id of [1, 2, 3]) arrive(id)
  expect([await tick(), await tick(), await tick()]).toEqual([[1], [1, 2], [1, 2, 3]])
  expect(values()).toEqual([30, 40, 3])
})

it('adds up fractions of a turn, but saves no whole ones', async () => {
  const slow = start(0.5)
  for (const id of [1, 2]) slow.arrive(id)
  expect([await slow.tick(), await slow.tick(), await slow.tick(), await slow.tick()]).toEqual([
    [],
    [1],
    [1],
    [1, 2],
  ])

  const fast = start(2)
  fast.arrive(1)
  await fast.tick()
  for (const id of [2, 3, 4]) fast.arrive(id)
  expect(await fast.tick()).toEqual([1, 2, 3])
})

it('needs no turn for a write that will fail, or whose producer is known by now', async () => {
  const { log, arrive, tick, admitted } = start(0)
  arrive(1, { isAbandoned: () => true })
  arrive(2, { partition: { isLeader: false, log } })
  arrive(3)
  arrive(4)
  admitted.push(4)
  expect(await tick()).toEqual([4, 1, 2, 4])
})

it('sweeps once per tick while producers wait, and not after it is closed', async () => {
  const { admission, budget, arrive, tick } = start(1)
  for (const id of [1, 2]) arrive(id)
  for (let ticks = 0; ticks < 4; ticks++) await tick()
  expect(budget.sweep).toHaveBeenCalledTimes(2)

  for (const id of [3, 4]) arrive(id)
  admission.close()
  expect(await tick()).toEqual([1, 2, 3, 4])
  expect(budget.sweep).toHaveBeenCalledTimes(2)
})

it('closes connections while too many bytes wait, except for the rest of a request', async () => {
  lowerLimits(limits, { waitingProducerBytesMax: 20 })
  const { arrive, tick, closed } = start(1)
  const request = {}
  arrive(1)
  for (const id of [2, 3]) arrive(id, { request })
  arrive(4)
  await tick()
  arrive(5)
  await tick()
  arrive(6)
  expect(closed).toEqual([4, 5])
  await tick()
  expect(await tick()).toEqual([1, 2, 3, 6])
})

it('names the client with the most new producers, until others have outvoted its limited lead', () => {
  const { admission, arrive } = start(0)
  const vote = (count, client) => {
    for (let index = 0; index < count; index++) arrive(index, client)
    return Object.values(admission.busiestClient).join()
  }
  expect(admission.busiestClient).toBeNull()
  expect(vote(3, {})).toBe('a,User:a')
  expect([vote(3, { clientId: 'b' }), vote(1, { clientId: 'b' })]).toEqual(['a,User:a', 'b,User:a'])

  vote(2_000, { clientId: 'b' })
  const other = { clientId: 'b', principal: 'User:b' }
  expect([vote(1_000, other), vote(1, other)]).toEqual(['b,User:a', 'b,User:b'])
})
