/** Whatever the recovery point, recovery leaves a log as if the surviving batches had been appended without a crash. */
import { describe, expect, it } from 'vitest'
import { decodeCleanShutdown, encodeCleanShutdown } from '../../../src/storage/recovery/clean-shutdown.ts'
import { batchAt, Replica } from '../scrub/support.ts'

const DIR = '/data/t-0'
const TIMESTAMPS = [5, 9, 7, 8, 20, 11, 30, 31, 12, 40, 13, 14]
const BATCHES = TIMESTAMPS.map((baseTimestamp, index) =>
  batchAt(
    2 * index,
    2,
    {
      baseTimestamp,
      leaderEpoch: 1 + Math.floor(index / 3),
      producerId: BigInt(index % 2),
      producerEpoch: 0,
      baseSequence: 2 * Math.floor(index / 2),
    },
    4,
  ),
)
const SIZE = BATCHES[0].length
const CONFIG = { segmentBytes: 4 * SIZE, indexIntervalBytes: 1 }
const END = 2 * BATCHES.length

function describeLog({ log, world, bytes }: Replica) {
  const { segments, epochs, producers } = log.state
  const files = world.files().sort()
  return {
    bytes,
    corruption: [log.corruption, log.integrity.corruptRanges],
    endOffset: log.logEndOffset,
    epochs: epochs.entries,
    sequences: [0n, 1n].map((id) => producers.entry(id)?.batches.at(-1)?.lastSequence),
    segments: segments.all.map((segment) => ({
      baseOffset: segment.baseOffset,
      maxTimestamp: [segment.maxTimestampMs, segment.offsetOfMaxTimestamp],
      positions: Array.from({ length: 8 }, (_, at) => segment.offsetIndex.floor(segment.baseOffset + at)),
      times: TIMESTAMPS.map((timestampMs) => segment.timeIndex.lastBefore(timestampMs + 1)),
    })),
    lateSnapshots: files.filter(
      (name) => name.endsWith('.snapshot') && Number.parseInt(name, 10) > log.logEndOffset,
    ),
  }
}

function recovered(checkpoints, whileDown: (replica: Replica) => void = () => {}): Replica {
  const replica = new Replica(BATCHES, CONFIG)
  replica.log.recoveryTracker.advance(() => {})
  replica.world.settle()
  replica.world.die()
  whileDown(replica)
  replica.log = replica.world.open(checkpoints, CONFIG)
  return replica
}

const RECOVERY_POINTS = BATCHES.map((_, index) => 2 * index)
const uninterrupted = (count: number) => describeLog(new Replica(BATCHES.slice(0, count), CONFIG))
const removing = (suffix: string) => (replica: Replica) => {
  for (const name of replica.world.files())
    if (name.endsWith(suffix)) replica.world.disk.remove(`${DIR}/${name}`)
}

it.each(['nothing', '.index', '.timeindex', '.snapshot', 'leader-epoch-checkpoint'])(
  'without %s',
  (suffix) => {
    const expected = uninterrupted(BATCHES.length)
    for (const recoveryPoint of [null, ...RECOVERY_POINTS, END])
      expect(describeLog(recovered({ recoveryPoint }, removing(suffix))), `from ${recoveryPoint}`).toEqual(
        expected,
      )
  },
)

it.each([1, 3, 4, 6, 7, 8, 11])('with a blank tail from batch %i on', (count) => {
  const expected = uninterrupted(count)
  for (const recoveryPoint of new Set([0, 2 * count - 2, 2 * count])) {
    const replica = recovered({ recoveryPoint }, (down) =>
      down.corrupt(count * SIZE, Buffer.alloc((4 - (count % 4)) * SIZE)),
    )
    const { segments, epochs, ...rest } = describeLog(replica)
    expect(
      { ...rest, epochs: epochs.filter(({ startOffset }) => startOffset < 2 * count) },
      `from ${recoveryPoint}`,
    ).toEqual({ ...expected, segments: undefined })
    expect(segments).toEqual(expected.segments)

    for (const batch of BATCHES.slice(count)) replica.append(batch)
    expect(replica.bytes).toEqual(Buffer.concat(BATCHES))
  }
})

describe('the offsets of the checkpoints', () => {
  it.each([
    [{ logStartOffset: 3, highWatermark: 10 }, [3, 10]],
    [{ logStartOffset: 3, highWatermark: 1 }, [3, 3]],
    [{ logStartOffset: 3, highWatermark: null }, [3, 3]],
    [{ logStartOffset: 99, highWatermark: 99 }, [END, END]],
  ])('%o are kept within the log', (checkpoints, expected) => {
    const { log } = recovered({ recoveryPoint: 10, ...checkpoints })
    expect([log.logStartOffset, log.highWatermark]).toEqual(expected)
    expect(log.state.epochs.entries[0].startOffset).toBe(expected[0])
  })

  it.each([
    [{ recoveryPoint: 10 }, 10],
    [{ recoveryPoint: null }, 0],
    [{ recoveryPoint: END, wasClean: true }, END],
  ])('%o make the log durable up to %i', (checkpoints, offset) => {
    const { log } = recovered(checkpoints)
    expect([log.durableOffset, log.recoveryTracker.recoveryPoint]).toEqual([offset, offset])
    expect(log.recoveryTracker.isComplete).toBe(offset === END)
  })

  it('keep a recovery point that lies beyond the batches', () => {
    const { log } = recovered({ recoveryPoint: END + 5 })
    expect([log.recoveryTracker.recoveryPoint, log.corruption]).toMatchObject([
      END + 5,
      { offset: END, isEndUnknown: true },
    ])
  })
})

it('does not read the segments below the recovery point', () => {
  const read = new Set<string>()
  recovered({ recoveryPoint: 20 }, ({ world }) => {
    world.disk.fault = (operation, path) => {
      if (operation === 'read' && path.endsWith('.log')) read.add(path)
      return null
    }
  })
  expect([...read]).toEqual([`${DIR}/00000000000000000016.log`])
})

it.each([
  [encodeCleanShutdown(7).toString(), 7],
  ['', -1],
  ['null', -1],
  ['5', -1],
  ['{}', -1],
  ['{"brokerEpoch":"7"}', -1],
])('reads the clean shutdown marker %j', (content, brokerEpoch) => {
  expect(decodeCleanShutdown(Buffer.from(content))).toBe(brokerEpoch)
})

describe('a gap in the offsets', () => {
  function corruptionOf(offsets: readonly number[], checkpoints, config = {}) {
    const { world } = new Replica(offsets.map((offset) => batchAt(offset)))
    world.die()
    return world.open(checkpoints, config).corruption?.offset ?? null
  }

  it.each([
    [[0, 1, 4, 5], 2, null],
    [[0, 1, 4, 5], 3, 2],
    [[0, 1, 4, 5], 4, 2],
    [[0, 1, 4, 5], 5, null],
    [[2, 3], 2, 0],
  ])('of %j with recovery point %i is a loss from %s on', (offsets, recoveryPoint, expected) => {
    expect(corruptionOf(offsets, { recoveryPoint, cleanedOffset: 0 })).toBe(expected)
  })

  it('is no loss if the segment may have been compacted', () => {
    expect(corruptionOf([0, 1, 4, 5], { recoveryPoint: 4 }, { compacts: true })).toBeNull()
    expect(corruptionOf([0, 1, 4, 5], { recoveryPoint: 4, cleanedOffset: 1 })).toBeNull()
  })
})

it.each([true, false])(
  'finds a wrong base offset in the last batch, which only the recovery point contradicts: clean %s',
  (wasClean) => {
    const replica = new Replica([0, 1, 2].map((offset) => batchAt(offset)))
    replica.restart(wasClean ? 'clean' : 'checkpointed', () => replica.flip(2 * batchAt(0).length + 7, 2))
    expect([replica.log.logEndOffset, replica.log.integrity.corruptRanges.length]).toEqual([3, 1])
  },
)

it('reads only the end of the last segment after a clean shutdown', () => {
  const replica = new Replica(BATCHES, { indexIntervalBytes: 1 })
  replica.restart('clean', () => replica.flip(SIZE - 2))
  expect([replica.log.logEndOffset, replica.log.integrity.corruptRanges]).toEqual([END, []])
})

describe('checkpointed epochs', () => {
  const epochsAfter = (text: string, checkpoints) =>
    recovered(checkpoints, ({ world }) => {
      const file = world.disk.open(`${DIR}/leader-epoch-checkpoint`, 'create')
      file.truncateSync(0)
      file.writeSync([Buffer.from(text)], 0)
    }).log.state.epochs.entries.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`)
  const ALL = ['1@0', '2@6', '3@12', '4@18']

  it.each([
    ['that lag', '0\n2\n1 0\n2 6\n', ALL],
    ['from before a truncation', '0\n3\n1 0\n2 6\n9 12\n', ALL],
    ['with an idle one at the log end', `0\n5\n1 0\n2 6\n3 12\n4 18\n7 ${END}\n`, [...ALL, `7@${END}`]],
    ['with one beyond the log end', `0\n5\n1 0\n2 6\n3 12\n4 18\n7 ${END + 1}\n`, ALL],
    ['that start inside the first epoch', '0\n4\n1 3\n2 6\n3 12\n4 18\n', ALL],
    ['that start at a later epoch', '0\n3\n2 6\n3 12\n4 18\n', ALL],
  ])('%s', (_, text, expected) => {
    for (const checkpoints of [{ recoveryPoint: 0 }, { recoveryPoint: 10 }])
      expect(epochsAfter(text, checkpoints), JSON.stringify(checkpoints)).toEqual(expected)
  })
})
