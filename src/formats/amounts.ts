/** Counts and sizes in messages. */

export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

export function sizeText(bytes: number | bigint): string {
  const exponent = Math.min(4, Math.floor(Math.log10(Math.max(1, Number(bytes))) / 3))
  return `${Number((Number(bytes) / 1_000 ** exponent).toPrecision(3))} ${['B', 'kB', 'MB', 'GB', 'TB'][exponent]}`
}

/** Formats numbers as `1-3, 7`. */
export function rangesText(unsorted: readonly number[]): string {
  const numbers = unsorted.toSorted((a, b) => a - b)
  const starts = numbers.filter((number, index) => numbers[index - 1] !== number - 1)
  const ends = numbers.filter((number, index) => numbers[index + 1] !== number + 1)
  return starts
    .map((start, index) => (start === ends[index] ? `${start}` : `${start}-${ends[index]}`))
    .join(', ')
}
