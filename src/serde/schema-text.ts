/** The checks that every format applies to a schema's text before and while it parses it. */
import { DEPENDENCIES_MAX, SCHEMA_BYTES_MAX, SCHEMA_TOTAL_BYTES_MAX } from './limits.ts'
import { type Dependency, InvalidSchemaError } from './schema.ts'

/** Drops a byte order mark, and converts line endings to LF. */
export function cleanText(text: string): string {
  const sizeBytes = Buffer.byteLength(text)
  if (sizeBytes > SCHEMA_BYTES_MAX)
    throw new InvalidSchemaError(
      `The schema has ${sizeBytes} bytes, and the limit is ${SCHEMA_BYTES_MAX}: split it into references`,
    )
  const clean = text.replace(/^\uFEFF+/, '').replace(/\r\n?/g, '\n')
  if (clean.trim() === '') throw new InvalidSchemaError('The schema is empty')
  return clean
}

/** A token that is not closed matches to the end of the text, so that the search takes linear time. */
const STRING_OR_COMMENT = /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/[^\n]*|\/\*.*?(?:\*\/|$)/gs

/** Replaces Java's two kinds of comment with spaces, so that an error keeps its line and column. */
export function blankComments(text: string): string {
  return text.replace(STRING_OR_COMMENT, (token) => {
    const isComment = token.startsWith('//') || (token.startsWith('/*') && token.endsWith('*/'))
    return isComment ? token.replace(/[^\n]/g, ' ') : token
  })
}

/** Calls `parse` once per name, with the clean text. An error names the reference that caused it. */
export function forEachDependency(
  dependencies: readonly Dependency[],
  parse: (text: string, name: string) => void,
): void {
  if (dependencies.length > DEPENDENCIES_MAX)
    throw new InvalidSchemaError(
      `The schema has more than ${DEPENDENCIES_MAX} direct and indirect references`,
    )
  if (dependencies.reduce((sum, { schema }) => sum + Buffer.byteLength(schema), 0) > SCHEMA_TOTAL_BYTES_MAX)
    throw new InvalidSchemaError(
      `The referenced schemas have more than ${SCHEMA_TOTAL_BYTES_MAX} bytes in all`,
    )
  const seen = new Set<string>()
  for (const { name, schema } of dependencies) {
    if (seen.has(name)) continue
    seen.add(name)
    try {
      parse(cleanText(schema), name)
    } catch (error) {
      if (!(error instanceof InvalidSchemaError)) throw error
      throw new InvalidSchemaError(`In the reference ${quote(name)}: ${error.message}`)
    }
  }
}

/** User text for a message: quoted, escaped and of bounded length. */
export function quote(text: string): string {
  return JSON.stringify(text.length > 200 ? `${text.slice(0, 200)}…` : text)
}
