/** Planted bugs that leave acknowledged records to the page cache. */
import type { Mutation } from './mutations.ts'

export const syncMutations: readonly Mutation[] = [
  {
    name: 'a segment is not synced',
    file: 'src/storage/log/append/log-syncer.ts',
    from: '    segment.log.sync((error) => {',
    to: '    this.#state.environment.clock.endOfTurn(() => { const error: DiskError | null = null as DiskError | null',
  },
  {
    name: "new segments' directory entries are not synced",
    file: 'src/storage/log/append/log-syncer.ts',
    from: '    if (dirEntries) jobs.push(',
    to: '    if (dirEntries && parentDir) jobs.push(',
  },
  {
    name: 'a pushed record counts before its acknowledgement',
    file: 'src/broker/fetch/follower-session.ts',
    from: '      target.persistedOffset = persistedOffset\n',
    to: '      target.persistedOffset = target.fetchOffset\n',
  },
  {
    name: 'the journal is not replayed',
    file: 'src/storage/journal/journal-replay.ts',
    from: '    writeUsingReserve(environment, file, write)\n',
    to: '',
    faults: ['power cut', 'power cut of all'],
  },
  {
    name: 'the journal is not synced',
    file: 'src/storage/journal/journal-ring.ts',
    from: '(error === null ? this.#file.sync(done) : done(error))',
    to: '(error === null && position < RING_POSITION ? this.#file.sync(done) : done(error))',
  },
  {
    name: 'DeleteRecords is confirmed before the log start is saved',
    file: 'src/storage/log/log-start-saver.ts',
    from: 'if (this.#isSaving || this.#savedOffset >= this.#log.state.logStartOffset) return',
    to: 'if (this.#savedOffset >= 0) return',
    invariant: 'deleted records stay deleted',
    faults: ['kill all', 'power cut of all'],
  },
]
