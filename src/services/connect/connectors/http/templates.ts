/** Fills `${…}` in a URL or a header from a record, whose text never changes the structure of the request. */
import { type Data, DataError, getField, isStruct, type SinkRecord, toText } from '../../api/index.ts'

const PLACEHOLDER = /\$\{([^}]+)\}/g
/** A URL's parser removes these segments, also if they are encoded. */
const DOT_SEGMENT = /\/(\.|%2e){1,2}(\/|$)/i
const HEADER_TEXT = /^[!-~]([ -~]*[!-~])?$/

/** A name other than those of the record's parts is a field of the value. */
function lookUp(name: string, { topic, partition, offset, key, value }: SinkRecord): Data {
  const parts = { topic, partition, offset, key, value }
  const path = name.split('.')
  const root = Object.hasOwn(parts, path[0] as string) ? parts : value
  return path.reduce<Data>((parent, field) => (isStruct(parent) ? getField(parent, field) : null), root)
}

function fill(
  template: string,
  record: SinkRecord,
  encode: (text: string, placeholder: string) => string,
): string {
  return template.replace(PLACEHOLDER, (placeholder, name: string) => {
    const value = lookUp(name, record)
    // Otherwise a request for /users/${key} would go to the whole collection.
    if (value === null || value === '') throw new DataError(`The record has nothing for ${placeholder}`)
    if (isStruct(value) || Array.isArray(value) || value instanceof Map)
      throw new DataError(`${placeholder} is not a single value; name one of its fields`)
    return encode(toText(null, value), placeholder)
  })
}

export function fillUrl(template: string, record: SinkRecord): string {
  const url = fill(template, record, (text, placeholder) => {
    if (!text.isWellFormed()) throw new DataError(`The text of ${placeholder} is not valid Unicode`)
    return encodeURIComponent(text)
  })
  if (DOT_SEGMENT.test(url.replace(/\?.*/, '')))
    throw new DataError('The record would put the segment . or .. into the path of http.api.url')
  return url
}

export function fillHeader(template: string, record: SinkRecord): string {
  return fill(template, record, (text, placeholder) => {
    if (HEADER_TEXT.test(text)) return text
    throw new DataError(`A header takes only printable ASCII without outer spaces, unlike ${placeholder}`)
  })
}

/** For the `check` of a config key. The message omits the URL, which may hold a secret. */
export function urlProblem(template: string): string | undefined {
  const [, authority] = /^https?:\/\/([^/?]+)/i.exec(template) ?? []
  if (authority?.includes('${')) return 'may have placeholders only after its host and port'
  if (authority === undefined || !URL.canParse(template)) return 'must be an http:// or https:// URL'
  if (authority.includes('@')) return 'must not hold a login; use auth.type'
  const isPlain = !/[\s\\#]/.test(template) && !DOT_SEGMENT.test(template.replace(/\?.*/, ''))
  return isPlain ? undefined : 'must have no space, backslash, fragment, or segment . or ..'
}
