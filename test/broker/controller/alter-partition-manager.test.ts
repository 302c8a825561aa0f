/** Batching and retrying of AlterPartition requests. */
import { describe, expect, it } from 'vitest'
import { AlterPartitionManager } from '../../../src/broker/controller/broker-side/alter-partition-manager.ts'
import type { alterPartitionCommand } from '../../../src/broker/controller/commands/alter-partition-command.ts'
import type { Controller } from '../../../src/broker/controller/controller.ts'
import type { IsrProposal } from '../../../src/broker/partitions/partition-controller.ts'
import type { MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import { topicByName } from '../../../src/coordination/metadata/image/image.ts'
import type {
  AlterPartitionRequest,
  AlterPartitionResponseInput,
} from '../../../src/protocol/messages/alter-partition.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { cluster, withTopic } from '../../coordination/metadata/support.ts'
import { TestClock } from '../../storage/support/world.ts'

const REFUSED = 107
const STALE_EPOCH = 77
const OUTDATED = 95

class Bench {
  readonly clock = new TestClock()
  readonly asked: AlterPartitionRequest[] = []
  answers: ((answer: AlterPartitionResponseInput) => void)[] = []
  image: MetadataImage = withTopic(cluster(null, null, null), 't', { assignments: [[1, 2, 3]] })
  readonly proposals = new AlterPartitionManager({
    controller: {
      call: (_command: typeof alterPartitionCommand, _version: number, request: AlterPartitionRequest) => {
        this.asked.push(request)
        return new Promise<AlterPartitionResponseInput>((resolve) => this.answers.push(resolve))
      },
    } as unknown as Controller,
    brokerId: 1,
    brokerEpoch: () => 1n,
    image: () => this.image,
    clock: this.clock,
    log: silentLog,
  })

  proposal(
    partition: number,
    onRejected: (code: number) => void = () => {},
    lost: number[] = [],
  ): IsrProposal {
    return {
      topic: 't',
      topicId: topicByName(this.image, 't')?.id ?? '',
      partition,
      leaderEpoch: 0,
      partitionEpoch: 4,
      isr: [{ brokerId: 1, brokerEpoch: 1n }],
      lost,
      onRejected,
    }
  }

  /** Responds to the request in flight with `code` for each partition. */
  async answer(code: number, topLevel = 0): Promise<void> {
    const request = this.asked.at(-1)
    this.answers.shift()?.({
      throttleTimeMs: 0,
      errorCode: topLevel,
      topics: (topLevel === 0 ? (request?.topics ?? []) : []).map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ partitionIndex }) => ({
          partitionIndex,
          errorCode: code,
          leaderId: 1,
          leaderEpoch: 0,
          isr: [],
          partitionEpoch: 0,
        })),
      })),
    })
    await new Promise((resolve) => setImmediate(resolve))
  }

  partitions(index: number): number[] {
    return (this.asked[index]?.topics ?? []).flatMap(({ partitions }) =>
      partitions.map(({ partitionIndex }) => partitionIndex),
    )
  }
}

describe('ISR proposals', () => {
  it('are batched per turn, with one request in flight', async () => {
    const bench = new Bench()
    bench.proposals.proposeIsr(bench.proposal(0))
    bench.proposals.proposeIsr(bench.proposal(1))
    bench.clock.advance(0)
    expect(bench.partitions(0)).toEqual([0, 1])
    bench.proposals.proposeIsr(bench.proposal(2))
    bench.clock.advance(10)
    expect(bench.asked).toHaveLength(1)
    await bench.answer(0)
    bench.clock.advance(1_000)
    expect(bench.partitions(1)).toEqual([2])
  })

  it('report only definite rejections to the leader', async () => {
    const bench = new Bench()
    const codes: number[] = []
    bench.proposals.proposeIsr(bench.proposal(0, (code) => codes.push(code)))
    bench.clock.advance(0)
    await bench.answer(REFUSED)
    expect(codes).toEqual([REFUSED])
    bench.proposals.proposeIsr(bench.proposal(0, (code) => codes.push(code)))
    bench.clock.advance(0)
    await bench.answer(0)
    expect(codes).toEqual([REFUSED])
  })

  it("are resent to a new controller at once, and the old one's response is ignored", async () => {
    const bench = new Bench()
    const codes: number[] = []
    bench.proposals.proposeIsr(bench.proposal(0, (code) => codes.push(code)))
    bench.clock.advance(0)
    bench.proposals.onControllerChanged()
    bench.clock.advance(0)
    expect([bench.partitions(0), bench.partitions(1)]).toEqual([[0], [0]])
    await bench.answer(REFUSED)
    expect(codes).toEqual([])
    bench.proposals.proposeIsr(bench.proposal(1))
    bench.clock.advance(1_000)
    expect(bench.asked).toHaveLength(2)
    await bench.answer(0)
    bench.clock.advance(1_000)
    expect(bench.partitions(2)).toEqual([1])
    bench.proposals.onControllerChanged()
    expect(bench.asked).toHaveLength(3)
  })

  it('are retried if their outcome is unknown', async () => {
    const bench = new Bench()
    const codes: number[] = []
    bench.proposals.proposeIsr(bench.proposal(0, (code) => codes.push(code)))
    bench.clock.advance(0)
    await bench.answer(0, STALE_EPOCH)
    bench.clock.advance(1_000)
    expect(bench.asked).toHaveLength(2)
    await bench.answer(41)
    bench.clock.advance(1_000)
    expect(bench.asked).toHaveLength(3)
    expect(codes).toEqual([])
  })

  it('are not rejected for a newer partition epoch, which an earlier attempt may have caused', async () => {
    const bench = new Bench()
    const codes: number[] = []
    bench.proposals.proposeIsr(bench.proposal(0, (code) => codes.push(code)))
    bench.clock.advance(0)
    await bench.answer(0, STALE_EPOCH)
    bench.clock.advance(1_000)
    await bench.answer(OUTDATED)
    bench.clock.advance(1_000)
    expect(codes).toEqual([])
    expect(bench.asked).toHaveLength(2)
  })

  it('are not dropped when the leader resigns while their outcome is unknown', async () => {
    const bench = new Bench()
    const codes: number[] = []
    const proposal = bench.proposal(0, (code) => codes.push(code))
    bench.proposals.proposeIsr(proposal)
    bench.clock.advance(0)
    const { topicId } = proposal
    bench.proposals.resign({ topic: 't', topicId, partition: 0, leaderEpoch: 0, reason: 'damage' })
    await bench.answer(0, 7)
    bench.clock.advance(1_000)
    await bench.answer(REFUSED)
    // The leader adds no replica until it knows the outcome.
    expect(codes).toEqual([REFUSED])
  })

  it('remove a leader that cannot serve its partition', () => {
    const bench = new Bench()
    const { topicId } = bench.proposal(0)
    bench.proposals.resign({ topic: 't', topicId, partition: 0, leaderEpoch: 0, reason: 'damage' })
    bench.clock.advance(0)
    const [partition] = bench.asked[0]?.topics[0]?.partitions ?? []
    expect(partition?.newIsrWithEpochs.map(({ brokerId }) => brokerId)).toEqual([2, 3])
    bench.proposals.resign({
      topic: 't',
      topicId,
      partition: 0,
      leaderEpoch: 9,
      reason: 'old news',
    })
    bench.clock.advance(1_000)
    expect(bench.asked).toHaveLength(1)
  })

  it('remove a follower that has no log', () => {
    const bench = new Bench()
    const { topicId } = bench.proposal(0)
    const topic = topicByName(bench.image, 't')
    const partition = topic?.partitions.get(0)
    if (topic === undefined || partition === undefined) throw new Error('there is no such partition')
    const led = { ...topic, partitions: topic.partitions.with(0, { ...partition, leader: 2 }) }
    bench.image = { ...bench.image, topics: bench.image.topics.with(topicId, led) }
    bench.proposals.resign({ topic: 't', topicId, partition: 0, leaderEpoch: 0, reason: 'no room' })
    bench.clock.advance(0)
    const [asked] = bench.asked[0]?.topics[0]?.partitions ?? []
    expect(asked?.newIsrWithEpochs.map(({ brokerId }) => brokerId)).toEqual([2, 3])
  })

  it("hand a sole in-sync leader's partition to the live eligible replicas", () => {
    const bench = new Bench()
    const { topicId } = bench.proposal(0)
    const topic = topicByName(bench.image, 't')
    const partition = topic?.partitions.get(0)
    if (topic === undefined || partition === undefined) throw new Error('there is no such partition')
    const alone = { ...partition, isr: [1], eligibleLeaderReplicas: [2, 3] }
    const [dead] = [...bench.image.brokers.values()].filter(({ id }) => id === 3)
    if (dead === undefined) throw new Error('there is no such broker')
    bench.image = {
      ...bench.image,
      topics: new Map([[topicId, { ...topic, partitions: new Map([[0, alone]]) }]]),
      brokers: new Map([...bench.image.brokers, [3, { ...dead, fenced: true }]]),
    } as unknown as MetadataImage
    bench.proposals.resign({ topic: 't', topicId, partition: 0, leaderEpoch: 0, reason: 'damage' })
    bench.clock.advance(0)
    const [asked] = bench.asked[0]?.topics[0]?.partitions ?? []
    expect(asked?.newIsrWithEpochs.map(({ brokerId }) => brokerId)).toEqual([2])
  })
})
