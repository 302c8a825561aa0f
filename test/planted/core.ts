/** One-line bugs in the client and the coordinators. The named tests must fail with each. */
export const bugs = [
  {
    name: 'a misspelt address in a profile selects another cluster',
    file: 'src/cli/profile.ts',
    from: 'if (isOtherCluster) throw new Error(message)',
    to: '',
    tests: ['test/cli/context.test.ts'],
  },
  {
    name: 'a delayed InitProducerId aborts the open transaction',
    file: 'src/coordination/transactions/decide/init-producer-id.ts',
    from: " || (sender === 'retry' && isOngoing)",
    to: '',
    tests: ['test/coordination/transactions/decide.test.ts'],
  },
  {
    name: 'a retried commit overwrites a newer one',
    file: 'src/client/consumer/committer.ts',
    from: 'offsets.filter((one) => (this.#latest.get(partitionName(one)) ?? 0) <= sequence)',
    to: '[...offsets]',
    tests: ['test/client/consumer/commits.test.ts'],
  },
  {
    name: 'a batch that may be written is renumbered',
    file: 'src/client/producer/partition-queue.ts',
    from: "this.#sequenceState === 'unknown' && batch.mayHaveBeenWritten",
    to: 'false',
    tests: ['test/client/producer/partition-queue.test.ts'],
  },
  {
    name: 'a follower resets the position of a consumer',
    file: 'src/client/consumer/partition-updates.ts',
    from: 'if (state.readReplica === null) return false',
    to: 'return false',
    tests: ['test/client/consumer/parts.test.ts'],
  },
  {
    name: 'a commit passes a failed record',
    file: 'src/client/processing/scheduler.ts',
    from: 'if (isFinished) queue.unfinished.delete(task)',
    to: 'if (isFinished || task) queue.unfinished.delete(task)',
    tests: ['test/client/processing/parts.test.ts'],
  },
  {
    name: 'the records of a corrupt batch are archived',
    file: 'src/client/share/acquired-records.ts',
    from: "lastOffset < corruptFrom ? 'gap' : 'release'",
    to: "'gap'",
    tests: ['test/client/share/locks.test.ts'],
  },
]
