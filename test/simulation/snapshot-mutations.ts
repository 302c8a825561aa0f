/** The planted bugs that only metadata snapshots can show. */
export const snapshotMutations = [
  {
    name: 'snapshot: the eligible leader replicas are omitted',
    file: 'src/coordination/metadata/image/snapshot.ts',
    from: 'nullWhenEmpty(partition.eligibleLeaderReplicas)',
    to: 'null',
    invariant: 'metadata snapshots match the log',
    faults: ['absent node', 'kill'],
  },
  {
    name: "snapshot: a follower keeps its image when it installs the leader's",
    file: 'src/broker/quorum/raft-quorum.ts',
    from: 'this.#applier.replace(snapshot.image, ',
    to: 'this.#applier.replace(this.#applier.image, ',
  },
]
