/** The step of correlation ids, and of the epochs of fetch and share sessions. */

const INT32_MAX = 2 ** 31 - 1

export const int32Counter = {
  /** Wraps to 1, because 0 and negative values have other meanings (KIP-227). */
  next: (value: number): number => (value === INT32_MAX ? 1 : value + 1),
}
