/** One-line bugs that each break one invariant of restore points. */
const seeds = ['test/broker/backup/seeds.long.test.ts']
const bucket = ['test/broker/backup/bucket-seeds.long.test.ts']
const commands = ['test/broker/backup/restores.test.ts']

export const bugs = [
  {
    name: 'whole transactions: a cut does not wait for the markers of commits in flight',
    file: 'src/broker/backup/local-cut.ts',
    from: 'while (!commitHold.hasWrittenCommitMarkers(isOffline)) {',
    to: 'while (false) {',
    tests: seeds,
  },
  {
    name: 'offsets within the data: the groups are cut after the records',
    file: 'src/coordination/backup/cut.ts',
    from: '{ positions: 0, records: 1, schemas: 2 }',
    to: '{ records: 1, schemas: 2, positions: 0 }',
    tests: seeds,
  },
  {
    name: 'referenced objects: a pack is deleted while an older point refers to it',
    file: 'src/coordination/backup/point-retention.ts',
    from: 'points.some((point) => refersTo(point, retired))',
    to: 'points.every((point) => refersTo(point, retired))',
    tests: seeds,
  },
  {
    name: 'compacted state: a copy continues past a purged tombstone',
    file: 'src/coordination/backup/upload-plan.ts',
    from: 'return copy.mergeOffset >= log.purgedOffset ? copy.mergeOffset : copy.endOffset',
    to: 'return copy.mergeOffset',
    tests: ['test/broker/backup/plans.test.ts'],
  },
  {
    name: 'a restore commits a transaction whose marker is lost',
    file: 'src/storage/backup/log-rebuilder.ts',
    from: "outcome !== 'commit'",
    to: "outcome === 'abort'",
    tests: ['test/broker/backup/restore/losses.test.ts'],
  },
  {
    name: 'a restored group keeps the members of the old cluster',
    file: 'src/broker/backup/restore/log-writer.ts',
    from: "if (log.topic === '__consumer_offsets') await resetGroups(env, log, epoch)",
    to: '',
    tests: commands,
  },
  {
    name: 'bucket, only copy: a cluster goes on deleting beside another writer',
    file: 'src/broker/object-store/writer-guard.ts',
    from: "return this.isAlone && bucketEntry(this.#services.quorum.image, 'conflict') === null",
    to: 'return true',
    tests: bucket,
  },
  {
    name: 'bucket, only copy: a committed segment counts as its own duplicate',
    file: 'src/broker/tiering/object-accounts.ts',
    from: 'if (!object.isManifest) segments.push(object)',
    to: 'if (!object.isManifest) found.duplicates.push(object)',
    tests: bucket,
  },
  {
    name: 'bucket, good point: the loss of a segment marks no point',
    file: 'src/broker/bucket/references.ts',
    from: 'return tierUsersOf(reference).flatMap(({ point }) => point ?? [])',
    to: 'return []',
    tests: bucket,
  },
  {
    name: 'bucket, good point: the verification only lists',
    file: 'src/broker/bucket/verifier.ts',
    from: 'if (passMs < 0) return\n',
    to: 'return\n',
    tests: bucket,
  },
  {
    name: 'bucket, served records: a recovery adopts nothing',
    file: 'src/broker/tiering/adoption.ts',
    from: 'return await saveLocalCopies(this.#env, this.#partition, adopted, listed)',
    to: 'return unchanged',
    tests: bucket,
  },
  {
    name: 'bucket, progress: the objects of a deleted topic stay',
    file: 'src/coordination/tiering/sweep-plan.ts',
    from: "? 'foreign' : 'expired'",
    to: "? 'foreign' : 'pending'",
    tests: bucket,
  },
]
