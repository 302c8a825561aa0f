/** The numeric part of Joda-Time's patterns, which `path.format` uses. */

const TOKEN = /'((?:[^']|'')*)'|([A-Za-z])\2*/g

const FIELDS: Readonly<Record<string, (wall: Date) => number>> = {
  Y: (wall) => wall.getUTCFullYear(),
  y: (wall) => wall.getUTCFullYear(),
  M: (wall) => wall.getUTCMonth() + 1,
  d: (wall) => wall.getUTCDate(),
  H: (wall) => wall.getUTCHours(),
  m: (wall) => wall.getUTCMinutes(),
  s: (wall) => wall.getUTCSeconds(),
}

export function checkPathFormat(format: string): string | undefined {
  for (const [token, , letter] of format.matchAll(TOKEN))
    if (letter !== undefined && (FIELDS[letter] === undefined || token.startsWith('MMM')))
      return `${token} is not supported; use YYYY, MM, dd, HH, mm and ss, and put other text in single quotes`
  return undefined
}

/** `wallMs` is the wall-clock time read as UTC. */
export function formatPath(format: string, wallMs: number): string {
  const wall = new Date(wallMs)
  return format.replace(TOKEN, (token, quoted: string | undefined, letter: string) => {
    if (quoted !== undefined) return quoted.replaceAll("''", "'") || "'"
    const digits = String(FIELDS[letter]?.(wall)).padStart(token.length, '0')
    return token.length === 2 ? digits.slice(-2) : digits
  })
}
