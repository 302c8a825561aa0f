/** The TypeScript types of the values that the Avro codec decodes and encodes. */
import { type Declarations, objectType, stringLiteral, unionType } from '../declarations.ts'
import { branchNamed } from './datum.ts'
import { branchesByKind, valueKindOf } from './logical-types.ts'
import { type AvroType, isNamed, nameOf, simpleName, type UnionType } from './types.ts'

export function declareAvro(root: AvroType, declarations: Declarations): void {
  const use = (type: AvroType): string =>
    type.kind === 'record' || type.kind === 'enum'
      ? declarations.named(type, simpleName(type.fullName), () => body(type), type.doc)
      : body(type)

  const namesOf = (union: UnionType, branch: AvroType): string[] =>
    [nameOf(branch), ...(declarations.isInput ? [simpleName(nameOf(branch))] : [])].filter(
      (name) => branchNamed(union, name) === branch,
    )

  const body = (type: AvroType): string => {
    switch (type.kind) {
      case 'record':
        return objectType(
          [...type.fields.values()].map((field) => {
            const member = { name: field.name, type: use(field.type), doc: field.doc }
            return declarations.isInput && field.default !== undefined
              ? declarations.optional(member)
              : member
          }),
        )
      case 'enum':
        return unionType([...type.symbols].map(stringLiteral))
      case 'array':
        return declarations.arrayOf(use(type.items))
      case 'map':
        return objectType([], use(type.values))
      case 'union':
        return unionType(
          [...type.branches.values()].flatMap((branch) =>
            branch.kind === 'null' || branchesByKind(type)
              ? use(branch)
              : namesOf(type, branch).map((name) => objectType([{ name, type: use(branch) }])),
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
  // A timestamp is also encoded from its count of units.
  if (kind === 'timestamp')
    return `${declarations.converted(kind)}${declarations.isInput ? ' | bigint | number' : ''}`
  return kind === 'bigint' || kind === 'bytes' || kind === 'decimal' ? declarations.converted(kind) : kind
}
