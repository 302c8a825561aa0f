/**
 * The final replicas of a compacted partition, which are all in the ISR, give a read_committed consumer the same value
 * for every key. Their bytes differ, because each replica compacts at its own pace.
 */
import type { CommittedState, History } from '../../history.ts'

export function sameCommittedState({ committedStates }: History): string[] {
  const partitions = Map.groupBy(committedStates, ({ topic, partition }) => `${topic}-${partition}`)
  return [...partitions].flatMap(([name, [first, ...others]]) =>
    others.flatMap((other) => (first ? differences(first, other) : []).map((text) => `${name}: ${text}`)),
  )
}

function differences(one: CommittedState, other: CommittedState): string[] {
  const compare = (what: string, read: (state: CommittedState) => string): string[] =>
    read(one) === read(other)
      ? []
      : [`${what} ${read(one)} on node ${one.node} and ${read(other)} on node ${other.node}`]
  const keys = new Set([...one.values.keys(), ...other.values.keys()])
  return [
    ...[...keys].flatMap((key) => compare(`${key} is`, ({ values }) => values.get(key) ?? 'absent')),
    ...compare('the producers with open transactions are', ({ openProducers }) => `[${openProducers}]`),
  ]
}
