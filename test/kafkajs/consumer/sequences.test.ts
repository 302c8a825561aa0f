/** Seeded sequences of appends, pauses, seeks, handler errors, crashes and rebalances. `SEQUENCES` sets their number. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { IS_FULL } from '../../support/counts.ts'
import { append, committed, memberOf, retryOf, topicWith, withoutRebalancing } from '../support/consumers.ts'
import { compare, until } from '../support/differential.ts'

const PARTITIONS = [0, 1, 2]
const COUNT = Number(process.env.SEQUENCES ?? (IS_FULL ? 200 : 6))

const step = (...actions: string[]) =>
  fc.record({ action: fc.constantFrom(...actions), partition: fc.nat(2), amount: fc.nat(40) })
const listOf = (item, length: number) => fc.array(item, { minLength: length, maxLength: length })
const plans = fc.record({
  steps: listOf(
    step('append', 'append', 'append', 'pause', 'resume', 'resume', 'seek', 'rebalance', 'restart', 'crash'),
    24,
  ),
  /** For each partition, what the handler does in its first calls. */
  reactions: listOf(listOf(step('none', 'none', 'none', 'none', 'throw', 'pause', 'seek'), 20), 3),
  usesBatches: fc.boolean(),
  autoCommitThreshold: fc.constantFrom(null, 1, 2),
  partitionsConsumedConcurrently: fc.constantFrom(1, 3),
})

class Sequence {
  readonly ends = [2, 2, 2]
  /** The offset that each partition must deliver next. */
  readonly next = [0, 0, 0]
  readonly deliveries = [[], [], []]
  members = []
  isPaired = false
  mustCrash = false

  constructor(stage, plan) {
    this.stage = stage
    this.plan = plan
  }

  async execute() {
    const { stage } = this
    this.topic = await topicWith(stage, this.ends)
    for (const clientId of ['a', 'b'])
      this.members.push(
        await memberOf(stage, this.topic, { kafka: stage.kafka({ clientId }), retry: retryOf(1_000) }),
      )
    await this.run(0)

    const states = [await this.settle()]
    for (const one of this.plan.steps) {
      await this[one.action](one)
      states.push([one.action, await this.settle()])
    }
    const events = this.members.map((member) => member.events().filter(([key]) => !/BATCH|COMMIT/.test(key)))
    return { states, deliveries: this.deliveries, events: events.map(withoutRebalancing) }
  }

  ownerOf(partition: number) {
    return this.members[this.isPaired ? partition % 2 : 0].consumer
  }

  isPaused(partition: number) {
    return this.ownerOf(partition)
      .paused()
      .some(({ partitions }) => partitions.includes(partition))
  }

  /** Waits until all that is not paused has been delivered, and all of that is committed. */
  settle() {
    return until(async () => {
      const offsets = (await committed(this.stage, this.topic, 3)).map((offset) => offset ?? 0)
      const paused = PARTITIONS.map((partition) => this.isPaused(partition))
      const isSettled = this.next.every(
        (next, index) => offsets[index] === next && (paused[index] || next === this.ends[index]),
      )
      return isSettled && { offsets, paused }
    }).then(async (state) => {
      // A seek to the committed offset cannot be observed.
      await Promise.all(this.members.slice(0, this.isPaired ? 2 : 1).map((member) => member.awaitFetches()))
      return state
    })
  }

  handle(member: number, partition: number, offset: number, pause) {
    if (this.mustCrash) throw new TypeError('crash')
    const { action, amount } = this.plan.reactions[partition][this.deliveries[partition].length] ?? {}
    this.deliveries[partition].push({ member, offset, isInOrder: offset === this.next[partition] })
    if (action === 'throw') throw new Error('retry')
    this.next[partition] = offset + 1
    if (action === 'pause') pause()
    if (action === 'seek') this.seek({ partition, amount })
  }

  run(member: number) {
    const eachMessage = async ({ partition, message, pause }) =>
      this.handle(member, partition, Number(message.offset), pause)
    const eachBatch = async ({ batch: { partition, messages }, pause, ...payload }) => {
      for (const { offset } of messages) {
        if (payload.isStale() || this.isPaused(partition)) return
        this.handle(member, partition, Number(offset), pause)
        payload.resolveOffset(offset)
        await payload.commitOffsetsIfNecessary()
      }
    }
    const handler = this.plan.usesBatches ? { eachBatch } : { eachMessage }
    return this.members[member].consumer.run({ ...this.plan, ...handler, eachBatchAutoResolve: false })
  }

  append({ partition, amount }) {
    this.ends[partition] += 1 + (amount % 5)
    return append(this.stage, this.topic, 1 + (amount % 5), partition)
  }

  pause({ partition }) {
    this.ownerOf(partition).pause([{ topic: this.topic, partitions: [partition] }])
  }

  resume({ partition, amount }) {
    this.ownerOf(partition).resume([
      { topic: this.topic, partitions: amount % 2 === 0 ? undefined : [partition] },
    ])
  }

  seek({ partition, amount }) {
    this.next[partition] = amount % (this.ends[partition] + 1)
    this.ownerOf(partition).seek({ topic: this.topic, partition, offset: String(this.next[partition]) })
  }

  async rebalance() {
    const [first, second] = this.members
    const joins = first.payloads('GROUP_JOIN').length
    this.isPaired = !this.isPaired
    await (this.isPaired ? this.run(1) : second.consumer.stop())
    await first.awaitEvent('GROUP_JOIN', joins + 1)
  }

  async restart() {
    if (this.isPaired) return this.rebalance()
    await this.members[0].consumer.stop()
    await this.run(0)
  }

  async crash(one) {
    if (this.isPaired || this.isPaused(one.partition)) return this.append(one)
    const [member] = this.members
    this.mustCrash = true
    await Promise.all([member.awaitEvent('CRASH', member.payloads('CRASH').length + 1), this.append(one)])
    this.mustCrash = false
    await this.run(0)
  }
}

it.concurrent.for(Array.from({ length: COUNT }, (_, seed) => seed))('agrees in sequence %i', async (seed) => {
  const [plan] = await fc.sample(plans, { seed, numRuns: 1, unbiased: true })
  const { deliveries } = await compare((stage) => new Sequence(stage, plan).execute())
  expect(deliveries.flat().filter(({ isInOrder }) => !isInOrder)).toEqual([])
})
