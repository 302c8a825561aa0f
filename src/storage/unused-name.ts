/** For a file that is kept because it may be the last copy, and so must not replace an earlier one. Appends `.1`, `.2` and so on. */
export function unusedName(name: string, isTaken: (name: string) => boolean): string {
  let candidate = name
  for (let count = 1; isTaken(candidate); count++) candidate = `${name}.${count}`
  return candidate
}
