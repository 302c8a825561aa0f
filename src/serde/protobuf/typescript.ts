/** The TypeScript types of the values that the Protobuf codec decodes and encodes. */
import { type DescEnum, type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { FeatureSet_FieldPresence as Presence } from '@bufbuild/protobuf/wkt'
import { type Declarations, type Member, objectType, stringLiteral, unionType } from '../declarations.ts'
import { DECIMAL, is64Bit, isOptional, TIMESTAMP } from './from-message.ts'

/** The first message gets the chosen name. */
export function declareProtobuf(
  [first, ...others]: readonly [DescMessage, ...DescMessage[]],
  declarations: Declarations,
): void {
  const body = (message: DescMessage): string => objectType(message.fields.map(memberOf))

  const memberOf = (field: DescField): Member => {
    const { name, presence } = field
    const type = ofField(field)
    if (declarations.isInput && presence !== Presence.LEGACY_REQUIRED)
      return declarations.optional({ name, type: `${type} | null` })
    return { name, type, optional: isOptional(field) }
  }

  const ofMessage = (message: DescMessage): string => {
    if (message.typeName === TIMESTAMP) return declarations.converted('timestamp')
    if (message.typeName === DECIMAL) return declarations.converted('decimal')
    return declarations.named(message, message.name, () => body(message))
  }

  const ofEnum = (type: DescEnum): string =>
    declarations.named(type, type.name, () => {
      const known = declarations.isInput ? type.values.map(({ number }) => String(number)) : []
      return unionType([
        ...type.values.map(({ name }) => stringLiteral(name)),
        ...(type.open ? ['number'] : known),
      ])
    })

  const ofField = (field: DescField): string => {
    const item = field.message
      ? ofMessage(field.message)
      : field.enum
        ? ofEnum(field.enum)
        : ofScalar(field.scalar, declarations)
    return field.fieldKind === 'list'
      ? declarations.arrayOf(item)
      : field.fieldKind === 'map'
        ? objectType([], item)
        : item
  }

  declarations.root(first, () => body(first))
  for (const message of others) ofMessage(message)
}

function ofScalar(type: ScalarType | undefined, declarations: Declarations): string {
  if (type === ScalarType.STRING) return 'string'
  if (type === ScalarType.BOOL) return 'boolean'
  if (type === ScalarType.BYTES) return declarations.converted('bytes')
  return is64Bit(type) ? declarations.converted('bigint') : 'number'
}
