/** The TypeScript types of the values that the Protobuf codec decodes. */
import { type DescEnum, type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { arrayType, type Declarations, objectType, stringLiteral, unionType } from '../declarations.ts'
import { DECIMAL, is64Bit, isOptional, TIMESTAMP } from './from-message.ts'

/** The first message gets the chosen name. */
export function declareProtobuf(
  [first, ...others]: readonly [DescMessage, ...DescMessage[]],
  declarations: Declarations,
): void {
  const body = (message: DescMessage): string =>
    objectType(
      message.fields.map((field) => ({
        name: field.name,
        type: ofField(field),
        optional: isOptional(field),
      })),
    )

  const ofMessage = (message: DescMessage): string => {
    if (message.typeName === TIMESTAMP) return declarations.imported('Timestamp')
    if (message.typeName === DECIMAL) return declarations.imported('Decimal')
    return declarations.named(message, message.name, () => body(message))
  }

  const ofEnum = (type: DescEnum): string =>
    declarations.named(type, type.name, () =>
      unionType([...type.values.map(({ name }) => stringLiteral(name)), ...(type.open ? ['number'] : [])]),
    )

  const ofField = (field: DescField): string => {
    const item = field.message
      ? ofMessage(field.message)
      : field.enum
        ? ofEnum(field.enum)
        : ofScalar(field.scalar)
    return field.fieldKind === 'list'
      ? arrayType(item)
      : field.fieldKind === 'map'
        ? objectType([], item)
        : item
  }

  declarations.root(first, () => body(first))
  for (const message of others) ofMessage(message)
}

function ofScalar(type: ScalarType | undefined): string {
  if (type === ScalarType.STRING) return 'string'
  if (type === ScalarType.BOOL) return 'boolean'
  if (type === ScalarType.BYTES) return 'Buffer'
  return is64Bit(type) ? 'bigint' : 'number'
}
