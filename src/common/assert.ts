/**
 * Checks of invariants. They fail only on a bug, so input from a client or a peer must never trigger one.
 *
 * They stay on in production, because stopping is safer than losing committed data.
 */

export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new Error(`Invariant violated: ${invariant}`)
}
