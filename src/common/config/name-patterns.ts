/** Selects topics by patterns for their whole names. */

/** Unless `isRegex`, only `*` and `?` are special, as in a shell. */
export function nameMatcher(patterns: readonly string[], isRegex = false): (name: string) => boolean {
  const fromGlob = (glob: string): string =>
    glob.replace(/[^\w-]/g, (character) => ({ '*': '.*', '?': '.' })[character] ?? `\\${character}`)
  // Compiled alone first, so that `a)|(b` cannot escape the anchors.
  const expressions = patterns.map(
    (text) => new RegExp(`^(?:${new RegExp(isRegex ? text : fromGlob(text)).source})$`),
  )
  return (name) => expressions.some((expression) => expression.test(name))
}
