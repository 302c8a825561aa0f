/**
 * Splits a metadata delta into slices that are applied in separate event loop turns.
 *
 * Each new partition creates a directory and files. Thousands at once would block votes, heartbeats and
 * requests for seconds. Changes to existing partitions are cheap and do not start a new slice.
 */
import type { MetadataDelta, PartitionChange } from '../../coordination/metadata/image/delta.ts'

const EMPTY_DELTA: MetadataDelta = {
  topicsCreated: [],
  topicsDeleted: [],
  partitionsChanged: [],
  configsChanged: [],
  brokersChanged: [],
  featuresChanged: [],
  producerIdsChanged: false,
  quotasChanged: [],
  aclsChanged: false,
  scramUsersChanged: false,
  delegationTokensChanged: false,
  controllersChanged: false,
}

/**
 * Each slice has at most `newPartitionsMax` new partitions. Config changes go in the last slice, so that no
 * partition is checked against configs newer than its ISR. Everything else goes in the first. So a group coordinator
 * that the delta elects has started when the delta's deleted topics are announced.
 */
export function* deltaSlices(delta: MetadataDelta, newPartitionsMax: number): Generator<MetadataDelta> {
  const { configsChanged } = delta
  let rest: MetadataDelta = { ...delta, configsChanged: [] }
  const first: PartitionChange[] = []
  const postponed: PartitionChange[] = []
  let newCount = 0
  for (const change of delta.partitionsChanged) {
    if (change.before !== undefined || ++newCount <= newPartitionsMax) first.push(change)
    else postponed.push(change)
  }

  let slice = first
  for (let start = 0; start < postponed.length; start += newPartitionsMax) {
    yield { ...rest, partitionsChanged: slice }
    rest = EMPTY_DELTA
    slice = postponed.slice(start, start + newPartitionsMax)
  }
  yield { ...rest, configsChanged, partitionsChanged: slice }
}
