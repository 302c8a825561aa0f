/** The TypeScript types of the values that the Avro codec decodes. */
import { arrayType, type Declarations, objectType, stringLiteral, unionType } from '../declarations.ts'
import { branchesByKind, valueKindOf } from './logical-types.ts'
import { type AvroType, isNamed, nameOf, simpleName } from './types.ts'

export function declareAvro(root: AvroType, declarations: Declarations): void {
  const use = (type: AvroType): string =>
    type.kind === 'record' || type.kind === 'enum'
      ? declarations.named(type, simpleName(type.fullName), () => body(type), type.doc)
      : body(type)

  const body = (type: AvroType): string => {
    switch (type.kind) {
      case 'record':
        return objectType(
          [...type.fields.values()].map((field) => ({
            name: field.name,
            type: use(field.type),
            doc: field.doc,
          })),
        )
      case 'enum':
        return unionType([...type.symbols].map(stringLiteral))
      case 'array':
        return arrayType(use(type.items))
      case 'map':
        return objectType([], use(type.values))
      case 'union':
        return unionType(
          [...type.branches.values()].map((branch) =>
            branch.kind === 'null' || branchesByKind(type)
              ? use(branch)
              : objectType([{ name: nameOf(branch), type: use(branch) }]),
          ),
        )
      default:
        return scalar(type, declarations)
    }
  }

  declarations.root(root, () => body(root), isNamed(root) ? root.doc : undefined)
}

function scalar(type: AvroType, declarations: Declarations): string {
  const kind = valueKindOf(type)
  if (kind === 'decimal') return declarations.imported('Decimal')
  if (kind === 'timestamp') return declarations.imported('Timestamp')
  return kind === 'bytes' ? 'Buffer' : kind
}
