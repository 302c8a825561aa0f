import { expect, it } from 'vitest'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'
import { EventQueue } from '../../src/simulation/event-queue.ts'
import { VirtualClock } from '../../src/simulation/virtual-clock.ts'

const queueOf = (seed = 1): EventQueue => new EventQueue(new SeededRandom(seed), hostTurn)

async function runAll(queue: EventQueue, untilMs = 1_000): Promise<void> {
  while ((await queue.step(untilMs)) !== null) {}
}

it('runs promise callbacks, then end-of-turn callbacks, before advancing time', async () => {
  const queue = queueOf()
  const source = queue.source('a')
  const events: string[] = []
  source.schedule(5, () => {
    source.endOfTurn(() => events.push(`end of turn at ${queue.nowMs}`))
    void Promise.resolve()
      .then(() => Promise.resolve())
      .then(() => events.push(`promise at ${queue.nowMs}`))
  })
  source.schedule(6, () => events.push(`next at ${queue.nowMs}`))
  await runAll(queue)
  expect(events).toEqual(['promise at 5', 'end of turn at 5', 'next at 6'])
  expect(queue.nowMs).toBe(1_000)
})

it('keeps the order within a source, and breaks ties between sources by seed', async () => {
  const orders = new Set<string>()
  for (let seed = 1; seed <= 40; seed++) {
    const queue = queueOf(seed)
    const [one, other] = [queue.source('one'), queue.source('other')]
    let order = ''
    for (const digit of ['1', '2']) one.schedule(1, () => (order += digit))
    for (const letter of ['a', 'b']) other.schedule(1, () => (order += letter))
    await runAll(queue)
    expect(order.replace(/[ab]/g, '')).toBe('12')
    expect(order.replace(/[12]/g, '')).toBe('ab')
    orders.add(order)
  }
  expect(orders.size).toBeGreaterThan(3)
})

it('runs no events of a frozen or ended source', async () => {
  const queue = queueOf()
  const [frozen, over] = [queue.source('frozen'), queue.source('over')]
  const events: string[] = []
  frozen.schedule(1, () => events.push(`thawed at ${queue.nowMs}`))
  frozen.freeze(50)
  over.schedule(10, () => events.push('never'))
  over.endOfTurn(() => events.push('never'))
  over.end()
  await queue.settle()
  await runAll(queue)
  expect(events).toEqual(['thawed at 50'])
})

it('applies clock errors, and never fires a timer early', async () => {
  const queue = queueOf()
  const errors = { skewMs: 100, rate: 1.001, frozenMs: null }
  const clock = new VirtualClock(queue, queue.source('a'), errors)
  const wallMs = clock.wallMs()
  errors.skewMs = 600
  expect(clock.wallMs() - wallMs).toBe(500)
  for (let round = 1; round <= 200; round++) {
    const beganMs = clock.monotonicMs()
    const delayMs = round / 7
    let tookMs = -1
    clock.schedule(delayMs, () => (tookMs = clock.monotonicMs() - beganMs))
    await queue.step(10_000)
    expect(tookMs).toBeGreaterThanOrEqual(delayMs - 1e-9)
  }
})

it('keeps random streams independent', () => {
  const random = new SeededRandom(7)
  const drawn = random.stream('a').bytes(16)
  random.stream('b').bytes(100)
  expect(random.stream('a').bytes(16)).toEqual(drawn)
  expect(random.stream('b').bytes(16)).not.toEqual(drawn)
  const counts = [0, 0, 0, 0]
  const stream = random.stream('c')
  for (let draw = 0; draw < 4_000; draw++) counts[stream.below(4)] = (counts[stream.below(4)] ?? 0) + 1
  for (const count of counts) expect(count).toBeGreaterThan(700)
})
