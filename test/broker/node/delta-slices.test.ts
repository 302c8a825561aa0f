import { describe, expect, it } from 'vitest'
import { deltaSlices } from '../../../src/broker/node/delta-slices.ts'
import type { MetadataDelta } from '../../../src/coordination/metadata/image/delta.ts'
import {
  applied,
  applyOrThrow,
  cluster,
  creation,
  requestedTopic,
  withTopic,
} from '../../coordination/metadata/support.ts'

/** The delta that creates a topic. */
function deltaOf(partitions: number): MetadataDelta {
  const image = cluster(null)
  return applyOrThrow(image, creation(image, [requestedTopic('t', { partitions })]).records).delta
}

describe('delta slices', () => {
  it('keep a small delta whole', () => {
    const delta = deltaOf(3)
    expect([...deltaSlices(delta, 3)]).toEqual([delta])
  })

  it('list each partition once and in order, with configs last and everything else first', () => {
    const delta = { ...deltaOf(7), configsChanged: [{ type: 2, name: 't' }] }
    const slices = [...deltaSlices(delta, 3)]
    expect(slices.map((slice) => slice.partitionsChanged.map(({ partition }) => partition))).toEqual([
      [0, 1, 2],
      [3, 4, 5],
      [6],
    ])
    expect(slices.map((slice) => slice.topicsCreated.length)).toEqual([1, 0, 0])
    expect(slices.map((slice) => slice.configsChanged.length)).toEqual([0, 0, 1])
  })

  it('put a change to an existing partition first, wherever it is listed', () => {
    const delta = deltaOf(7)
    const [{ after }] = delta.partitionsChanged
    const election = { ...delta.partitionsChanged[0], partition: 99, before: after }
    const slices = [
      ...deltaSlices({ ...delta, partitionsChanged: [...delta.partitionsChanged, election] }, 3),
    ]
    expect(slices.map((slice) => slice.partitionsChanged.map(({ partition }) => partition))).toEqual([
      [0, 1, 2, 99],
      [3, 4, 5],
      [6],
    ])
  })

  it('keep changes to existing partitions together', () => {
    const image = withTopic(cluster(null), 't', { partitions: 9 })
    const removal = [...image.topics.keys()].map((topicId) => ({
      type: 'RemoveTopicRecord' as const,
      value: { topicId },
    }))
    const { delta } = applyOrThrow(image, removal)
    expect(delta.partitionsChanged).toHaveLength(9)
    expect([...deltaSlices(delta, 2)]).toEqual([delta])
    expect(applied(image, removal).topics.size).toBe(0)
  })
})
