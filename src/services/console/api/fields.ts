/** Schemas that many endpoints share. */
import * as s from '../../common/http/api/schema.ts'

/** Kafka's limit for a string. */
const NAME_BYTES_MAX = 32_767

export const text = s.custom(s.string.json, 'a string', (value) =>
  typeof value === 'string' && value.isWellFormed() ? value : undefined,
)

export function nameOfAtMost(bytesMax: number, refused = /^$/): s.Schema<string> {
  return s.custom({ ...s.nonEmpty.json, maxLength: bytesMax }, `1 to ${bytesMax} bytes`, (value, path) => {
    const name = text.read(value, path)
    if (name !== '' && refused.test(name)) throw new s.InvalidField(path, `another name than "${name}"`, name)
    return name !== '' && new TextEncoder().encode(name).length <= bytesMax ? name : undefined
  })
}

export const name = nameOfAtMost(NAME_BYTES_MAX)
/** These two go into the path of a URL, which would resolve a name of dots as another path. */
export const subject = nameOfAtMost(NAME_BYTES_MAX, /^\.\.?$/)
export const connectorName = nameOfAtMost(1_024, /^\s*\.{0,2}\s*$/)

/** An offset or a time. A form also sends it when it does not apply, so only the handler that needs it refuses other text. */
export const at = s.rewritten(
  (value) => (/^-?\d+$/.test(String(value)) ? value : undefined),
  s.optional(s.integer),
)

export const partition = s.between(0, 2 ** 31 - 1)
export const integers = s.array(s.integer)
export const strings = s.array(s.string)
export const integerOrNull = s.nullable(s.integer)
export const stringOrNull = s.nullable(s.string)
