/** Leaks, and an expiry that nothing prevents. The simulated year must fail with each. */
const tests = ['test/year/year.long.test.ts']

export const bugs = [
  {
    name: 'retention leaves the time index of each segment',
    file: 'src/storage/segment/segment-deletion.ts',
    from: '      paths.push(file.path)\n',
    to: "      if (!file.path.includes('.timeindex')) paths.push(file.path)\n",
    tests,
  },
  {
    name: 'the backup never deletes a pack',
    file: 'src/broker/backup/backup-sweeper.ts',
    from: 'isAccountedFor(key) && !needed.has(key)',
    to: "isAccountedFor(key) && !needed.has(key) && !key.includes('/packs/')",
    tests,
  },
  {
    name: 'a broker keeps a map entry for each deleted topic',
    file: 'src/broker/partitions/partition-registry.ts',
    from: '    this.#byId.delete(hosted.id)\n',
    to: '',
    tests,
  },
  {
    name: 'a broker keeps the metric series of each deleted topic',
    file: 'src/broker/monitoring/topic-traffic.ts',
    from: '    this.#byTopic.delete(name)\n',
    to: '',
    tests,
  },
  {
    name: 'a closed producer keeps its timer',
    file: 'src/client/producer/transaction-manager.ts',
    from: '  async close(): Promise<void> {\n    this.#keepAliveTimer?.cancel()\n',
    to: '  async close(): Promise<void> {\n    this.#confirmedMs = Number.POSITIVE_INFINITY\n',
    tests,
  },
  {
    name: 'an idle producer lets its transactional id expire',
    file: 'src/client/producer/transaction-manager.ts',
    from: 'this.#config.keepAliveMs / 2, () => this.#keepAlive())',
    to: 'this.#config.keepAliveMs / 2, () => {})',
    tests,
  },
]
