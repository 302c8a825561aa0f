/** What follows from a program's steps alone: which groups run, and which records they are owed. */
import { type Program, range, recordIds } from './program.ts'

/** The state after a step. */
export interface Situation {
  /** The groups that have a running member. */
  readonly running: readonly number[]
  /** By group, the stored records that were written since it first joined, and that it has not skipped on purpose. */
  readonly owed: readonly (readonly string[])[]
  /** The records that compaction may have removed. */
  readonly removable: readonly string[]
}

export function historyOf({ steps, groupId, partitions: initialCount }: Program): Situation[] {
  let partitions = range(initialCount)
  let owed: string[][] = []
  const members: number[] = []
  const removable: string[] = []

  return steps.map((step, index) => {
    const idsOf = (some: number[], keep: number = undefined) =>
      some.flatMap((partition) => (keep === 0 ? [] : recordIds(index, partition).slice(-keep)))
    const add = (ids: string[]) => (owed = owed.map((old) => [...old, ...ids]))
    const replace = (ids: string[]) => (owed = owed.map(() => ids))

    switch (step.do) {
      case 'write':
        add(idsOf(partitions))
        break
      case 'compact':
        removable.push(...idsOf(partitions).filter((id) => !id.endsWith('1')))
        break
      case 'purge':
        replace(idsOf(partitions, step.keep))
        break
      case 'grow':
        add(idsOf(range(step.partitions).slice(partitions.length)))
        partitions = range(step.partitions)
        break
      case 'recreate':
        partitions = range(step.partitions)
        replace(idsOf(partitions))
        break
      case 'pause':
        if (step.meanwhile === undefined) add(idsOf(partitions))
        else replace(idsOf(partitions, step.meanwhile === 'purge' ? 1 : 0))
        break
      case 'resetOffsets':
      case 'deleteGroup':
        replace([])
        break
      case 'start':
        if (groupId === 'random' || owed.length === 0) owed = [...owed, []]
        if (step.seek === 'end') owed = owed.with(-1, [])
        members.push(owed.length - 1)
        break
    }
    if (step.do === 'stop' || step.do === 'crash' || 'stopsAt' in step) members.shift()
    return { running: [...new Set(members)], owed, removable: [...removable] }
  })
}
