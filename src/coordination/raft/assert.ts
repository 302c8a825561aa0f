/**
 * Invariant checks of the Raft state machine. They fail only on a host bug or on logs that contradict each
 * other.
 *
 * They stay on in production, because stopping the node is safer than losing a committed entry. Invalid
 * messages are ignored and must never trigger one.
 */

export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new Error(`Raft invariant violated: ${invariant}`)
}
