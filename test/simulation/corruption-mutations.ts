/** The planted bugs that only altered bytes or a shared clock jump can show. */
export const corruptionMutations = [
  {
    name: 'corruption: reads check no checksum',
    file: 'src/storage/log/read/batch-selection.ts',
    from: 'checks !== null && !isCrcValid(chunk, at)',
    to: 'false',
    invariant: 'no consumer receives altered bytes',
    faults: ['bit rot', 'bit rot on all'],
  },
  {
    name: 'corruption: recovery truncates a changed byte as a torn tail',
    file: 'src/storage/recovery/corruption-search.ts',
    from: 'const corrupt = this.#withoutTornWrite(segment, range)',
    to: 'const corrupt = range.fromOffset >= this.#recoveryPoint ? null : this.#withoutTornWrite(segment, range)',
    invariant: 'a committed record with one intact copy is never lost',
    faults: ['bit rot on all'],
  },
  {
    name: 'corruption: a check takes a gap of compaction for missing batches',
    file: 'src/storage/scrub/segment-check.ts',
    from: 'if (isMissing || ',
    to: 'if (isGap || ',
    invariant: 'no false reports of corruption',
  },
  {
    name: 'a restart forgets a jump of the clock',
    file: 'src/broker/quorum/cluster-clock.ts',
    from: 'if (jump === null) return',
    to: 'if (jump === null || jump.aheadMs > 0) return',
    invariant: 'a wrong clock deletes no records',
    faults: ['shared clock jump'],
  },
]
