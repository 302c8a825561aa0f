/** Works on the members of valid JSON without parsing it, which would round its numbers and drop repeated names. */

/** A string, with the colon that makes it a name, or a bracket or comma. */
const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[{}[\],]/g

function tokensFrom(position: number): RegExp {
  return Object.assign(new RegExp(TOKEN), { lastIndex: position })
}

/** The position of the comma or bracket that follows the member's value. */
function endOfValue(text: string, start: number): number {
  const tokens = tokensFrom(start)
  let depth = 0
  for (let token = tokens.exec(text); token !== null; token = tokens.exec(text)) {
    const [first] = token
    if (first === '{' || first === '[') depth++
    else if (depth === 0 && token[1] === undefined) return token.index
    else if (first === '}' || first === ']') depth--
  }
  return text.length
}

/** Replaces the values, at any depth, that are selected by their member's name, or that are a selected string. */
export function replaceValues(
  text: string,
  isSelected: Readonly<Record<'name' | 'string', (text: string) => boolean>>,
  value: string,
): string {
  const tokens = tokensFrom(0)
  let result = ''
  let copied = 0
  for (let token = tokens.exec(text); token !== null; token = tokens.exec(text)) {
    const [, string, colon] = token
    if (string === undefined || !isSelected[colon ? 'name' : 'string'](JSON.parse(string))) continue
    result += text.slice(copied, colon ? tokens.lastIndex : token.index) + value
    if (colon) tokens.lastIndex = endOfValue(text, tokens.lastIndex)
    copied = tokens.lastIndex
  }
  return result + text.slice(copied)
}

/** The members of an object, with their values as JSON. Those of inner objects have paths such as `customer.city`. */
export function* flatMembers(text: string, depthMax: number): Generator<[path: string, value: string]> {
  if (!/^\s*\{/.test(text)) return
  const tokens = tokensFrom(0)
  for (let token = tokens.exec(text); token !== null; token = tokens.exec(text)) {
    if (token[2] === undefined) continue
    const name: string = JSON.parse(token[1] as string)
    const start = tokens.lastIndex
    tokens.lastIndex = endOfValue(text, start)
    const value = text.slice(start, tokens.lastIndex).trim()

    if (depthMax === 1 || !/^\{\s*"/.test(value)) yield [name, value]
    else for (const [path, inner] of flatMembers(value, depthMax - 1)) yield [`${name}.${path}`, inner]
  }
}
