/** Every bit of the small files. */
import { expect, it } from 'vitest'
import { readLayout, writeLayout } from '../../../src/broker/config/hosts/host-layout.ts'
import { decodeQuorumState, encodeQuorumState } from '../../../src/broker/quorum/log/quorum-state-file.ts'
import { readSmallFile, replaceFileSync } from '../../../src/storage/atomic-file.ts'
import {
  decodeEpochStarts,
  decodePartitionOffsets,
  encodeEpochStarts,
  encodePartitionOffsets,
} from '../../../src/storage/checkpoint-format.ts'
import {
  decodePurgedOffset,
  markPurged,
  PURGED_OFFSET_FILE,
} from '../../../src/storage/cleanup/purge-mark.ts'
import { logStartCheckpointProblem } from '../../../src/storage/directories/directory-checkpoints.ts'
import {
  decodeMetaProperties,
  encodeMetaProperties,
} from '../../../src/storage/directories/meta-properties.ts'
import {
  encodePartitionMetadata,
  matchesTopicId,
  readTopicId,
} from '../../../src/storage/log/metadata-files.ts'
import { TestWorld } from '../support/world.ts'

const ID = 'Xv3_1d6tT8Ox8oVqv5cDpA'
const OFFSETS = [{ topic: 'orders', partition: 3, offset: 1234 }]
const PROPERTIES = { nodeId: 1, clusterId: 'cluster', directoryId: ID, security: ['tls'] }

function* withEachBitFlipped(content: Buffer): Generator<Buffer> {
  for (let bit = 0; bit < content.length * 8; bit++) {
    const flipped = Buffer.from(content)
    flipped[bit >> 3] ^= 1 << (bit & 7)
    yield flipped
  }
}

it.each([
  ['an offset checkpoint', OFFSETS, encodePartitionOffsets, decodePartitionOffsets],
  ['an empty offset checkpoint', [], encodePartitionOffsets, decodePartitionOffsets],
  ['meta.properties', PROPERTIES, encodeMetaProperties, decodeMetaProperties],
  [
    'quorum-state',
    { epoch: 7, leaderId: 2, votedFor: { id: 2, directoryId: ID } },
    encodeQuorumState,
    decodeQuorumState,
  ],
])('a flipped bit in %s is corrected', (_, value, encode, decode) => {
  for (const flipped of withEachBitFlipped(encode(value))) expect(decode(flipped)).toEqual(value)
})

it("a flipped bit in a host's layout is corrected", () => {
  const { disk } = new TestWorld()
  const layout = {
    hostId: 'h',
    count: 1,
    brokers: [{ id: 1, listeners: [], directories: [], isDraining: false }],
  }
  writeLayout(disk, ['/data'], layout)
  let content: Buffer | null = null
  readLayout(disk, ['/data'], (path) => {
    content = readSmallFile(disk, path)
    return content
  })
  for (const flipped of withEachBitFlipped(content ?? expect.unreachable()))
    expect(readLayout(disk, ['/data'], () => flipped)).toEqual(layout)
})

it.each([1, 120, 987_654_321_012])(
  'a flipped bit near offset %i in the epochs or the purge mark is detected',
  (offset) => {
    const epochs = [
      { epoch: 0, startOffset: 0 },
      { epoch: 19, startOffset: offset },
    ]
    expect(decodeEpochStarts(encodeEpochStarts(epochs))).toEqual(epochs)
    for (const flipped of withEachBitFlipped(encodeEpochStarts(epochs)))
      expect(decodeEpochStarts(flipped)).toBeNull()

    const world = new TestWorld()
    markPurged(world.create().state, offset, () => {})
    world.settle()
    expect(decodePurgedOffset(world.content(PURGED_OFFSET_FILE))).toBe(offset)
    for (const flipped of withEachBitFlipped(world.content(PURGED_OFFSET_FILE)))
      expect(decodePurgedOffset(flipped)).toBeNull()
  },
)

it('partition.metadata with a flipped bit still names its topic', () => {
  const { disk } = new TestWorld()
  for (const flipped of withEachBitFlipped(encodePartitionMetadata(ID))) {
    replaceFileSync(disk, '/data/partition.metadata', flipped)
    expect(matchesTopicId(readTopicId(disk, '/data'), ID)).toBe(true)
  }
})

it('meta.properties may be edited', () => {
  const edited = encodeMetaProperties(PROPERTIES).toString().replace('node.id=1', 'node.id=12')
  expect(decodeMetaProperties(Buffer.from(edited))?.nodeId).toBe(12)
})

it('log start offsets that cannot be corrected are refused, unless the file has no checksum', () => {
  const { disk } = new TestWorld()
  const problemWith = (text: string) => {
    replaceFileSync(disk, '/data/log-start-offset-checkpoint', Buffer.from(text))
    return logStartCheckpointProblem(disk, '/data')
  }
  expect(problemWith(encodePartitionOffsets(OFFSETS).toString().replace('1234', '9999'))).toContain(
    'Delete the file',
  )
  expect(problemWith('0\n1\norders 3 9999\n')).toBeNull()
})
