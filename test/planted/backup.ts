/** One-line bugs that each break one invariant of restore points. */
const seeds = ['test/backup/seeds.long.test.ts']
const commands = ['test/backup/restores.test.ts']

export const bugs = [
  {
    name: 'whole transactions: a cut does not wait for the markers of commits in flight',
    file: 'src/broker/backup/local-cut.ts',
    from: 'while (!commitHold.isQuiet(isOffline)) {',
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
    tests: ['test/backup/plans.test.ts'],
  },
  {
    name: 'a restored group keeps the members of the old cluster',
    file: 'src/broker/backup/restore/log-writer.ts',
    from: "if (topic.name === '__consumer_offsets') await removeMembers(env, log, epoch)",
    to: '',
    tests: commands,
  },
]
