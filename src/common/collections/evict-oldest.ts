/** Deletes the keys that were added first, until at most `sizeMax` are left. */
export function evictOldest(map: Map<unknown, unknown>, sizeMax: number): void {
  for (const key of map.keys()) {
    if (map.size <= sizeMax) return
    map.delete(key)
  }
}
