/** A certificate's subject as Java's `X500Principal.getName()` prints it (RFC 2253). ACLs must match it exactly. */
import { type DerValue, decode, decodeObjectId, tag } from './der.ts'

/** Any other attribute, even an e-mail address, is printed as an object id with a hexadecimal value. */
const KEYWORDS: ReadonlyMap<string, string> = new Map([
  ['2.5.4.3', 'CN'],
  ['2.5.4.6', 'C'],
  ['2.5.4.7', 'L'],
  ['2.5.4.8', 'ST'],
  ['2.5.4.9', 'STREET'],
  ['2.5.4.10', 'O'],
  ['2.5.4.11', 'OU'],
  ['0.9.2342.19200300.100.1.1', 'UID'],
  ['0.9.2342.19200300.100.1.25', 'DC'],
])

type NameField = 'subject' | 'issuer'

/** A name of a certificate in DER. */
function nameOf(certificate: Buffer, field: NameField): DerValue {
  const firstIn = (bytes: Buffer): Buffer => decode(bytes)[0]?.content ?? Buffer.alloc(0)
  const fields = decode(firstIn(firstIn(certificate)))
  // A version 1 certificate omits the version field.
  const name = fields[(field === 'issuer' ? 2 : 4) + (fields[0]?.tag === tag.explicit ? 1 : 0)]
  if (name === undefined) throw new RangeError(`the certificate has no ${field}`)
  return name
}

export function distinguishedName(certificate: Buffer, field: NameField = 'subject'): string {
  return decode(nameOf(certificate, field).content)
    .map((relativeName) => decode(relativeName.content).map(formatAttribute).join('+'))
    .reverse()
    .join(',')
}

function formatAttribute(attribute: DerValue): string {
  const [type, value] = decode(attribute.content)
  if (type === undefined || value === undefined) throw new RangeError('the subject is malformed')
  const id = decodeObjectId(type.content)
  const keyword = KEYWORDS.get(id)
  const text = keyword === undefined ? null : textOf(value)
  return `${keyword ?? id}=${text === null ? `#${value.encoded.toString('hex')}` : escaped(text)}`
}

/** Java 17 reads Teletex and BMP strings as UTF-8, which garbles them and can make two names equal. */
function textOf(value: DerValue): string | null {
  switch (value.tag) {
    case tag.utf8String:
    case tag.printableString:
    case tag.ia5String:
    case tag.generalString:
      return value.content.toString('utf8')
    case tag.teletexString:
      return value.content.toString('latin1')
    case tag.bmpString:
      return Buffer.from(value.content).swap16().toString('utf16le')
    default:
      return null
  }
}

function escaped(text: string): string {
  return text
    .replace(/[,=+<>#;"\\]/g, '\\$&')
    .replaceAll('\0', '\\00')
    .replace(/^[ \r]+|[ \r]+$/g, (blanks) => blanks.replace(/[ \r]/g, '\\$&'))
}
