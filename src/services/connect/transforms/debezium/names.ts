/** Derives the names of topics and schemas. */
import { messageOf } from '../../../../common/errors.ts'
import { ConfigError } from '../../api/index.ts'
import { compilePattern } from '../../config/patterns.ts'
import { cached } from '../../converters/values.ts'

/** The returned function gives null for a name that does not match. `configName` is that of the replacement. */
export function createRenamer(
  regex: string,
  replacement: string,
  configName: string,
): (name: string) => string | null {
  const pattern = compilePattern(regex)
  const names = new Map<string, string | null>()
  const rename = (name: string): string | null => {
    try {
      return pattern.matches(name) ? pattern.replace(name, replacement, 1) : null
    } catch (error) {
      throw new ConfigError(configName, messageOf(error))
    }
  }
  return (name) => cached(names, name, () => rename(name))
}

/** Replaces each character that Avro does not allow in a full name. */
export function toAvroName(name: string): string {
  return name.replace(/[^\w.]/g, '_').replace(/^\d/, '_$&')
}
