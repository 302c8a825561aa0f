/** Spreads tasks evenly over the workers, and moves as few as possible. */

export interface MemberTasks {
  readonly memberId: string
  readonly owned: readonly string[]
}

/**
 * A task that must move is only taken from its owner. The owner stops it and rejoins, and the next round assigns it, so two members
 * never run it at once (KIP-415).
 */
export function assignTasks(
  tasks: readonly string[],
  members: readonly MemberTasks[],
): Map<string, string[]> {
  const free = new Set(tasks)
  const shares = members.map(({ memberId, owned }) => ({
    memberId,
    tasks: owned.filter((task) => free.delete(task)),
  }))
  shares.sort((a, b) => b.tasks.length - a.tasks.length || (a.memberId < b.memberId ? -1 : 1))

  const base = Math.floor(tasks.length / members.length)
  const remainder = tasks.length % members.length
  const position = new Map(tasks.map((task, index) => [task, index]))
  for (const [index, share] of shares.entries()) {
    const quota = base + (index < remainder ? 1 : 0)
    const owned = share.tasks.sort((a, b) => (position.get(a) ?? 0) - (position.get(b) ?? 0))
    // Evenly spaced, so that a new worker takes some tasks of each connector and not all of one.
    if (owned.length > quota)
      share.tasks = Array.from(
        { length: quota },
        (_, kept) => owned[Math.floor((kept * owned.length) / quota)] as string,
      )
  }

  for (const task of free)
    shares
      .reduce((least, share) => (share.tasks.length < least.tasks.length ? share : least))
      .tasks.push(task)
  return new Map(shares.map((share) => [share.memberId, share.tasks]))
}
