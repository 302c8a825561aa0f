/**
 * The start offsets and the lag of the share partitions whose state this broker coordinates.
 *
 * A partition's leader has a share partition open only while it has consumers, and the lag matters most without them.
 */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { type ShareStates, UNSET } from '../../coordination/share/coordinator/state.ts'
import type { Scrape } from '../../runtime/metrics/metrics.ts'
import { runInSlices } from '../../runtime/scheduling/slices.ts'
import { type ByPartition, type LagSources, readEnds, want } from './consumer-lag.ts'
import { gauge } from './partition-metrics.ts'

const START_OFFSET = gauge(
  'sluice_share_group_start_offset',
  'Every record below it is accepted or archived.',
)
const LAG = gauge(
  'sluice_share_group_lag',
  'Offsets from the start offset on that are not accepted or archived.',
)

function* positions(image: MetadataImage, states: readonly ShareStates[]) {
  for (const ofCoordinator of states)
    for (const state of ofCoordinator.values()) {
      const topic = image.topics.get(state.id.topicId)
      if (topic !== undefined && state.startOffset !== UNSET) yield { topic, state }
    }
}

export async function collectShareLag(
  scrape: Scrape,
  image: MetadataImage,
  states: readonly ShareStates[],
  sources: LagSources,
): Promise<void> {
  const byLeader = new Map<number, ByPartition<true>>()
  function* wantAll(): Generator<void, void> {
    for (const { topic, state } of positions(image, states)) {
      const { partition } = state.id
      yield want(byLeader, topic.partitions.get(partition)?.leader ?? -1, topic.name, partition)
    }
  }
  await runInSlices(sources.clock, wantAll())
  const ends = await readEnds(sources, byLeader)
  function* addAll(): Generator<void, void> {
    for (const { topic, state } of positions(image, states)) {
      const { id, startOffset, deliveryCompleteCount } = state
      const labels = { group: id.groupId, topic: topic.name, partition: String(id.partition) }
      const endOffset = ends.get(topic.name)?.get(id.partition)
      scrape.add(START_OFFSET, labels, startOffset)
      if (endOffset !== undefined)
        scrape.add(LAG, labels, Math.max(0, endOffset - startOffset - Math.max(0, deliveryCompleteCount)))
      yield
    }
  }
  await runInSlices(sources.clock, addAll())
}
