/** Avro's schema resolution rules, with the verdicts of Java's `SchemaCompatibility`. */
import { addAll, type Roles } from '../compatibility.ts'
import type { Incompatibility } from '../schema.ts'
import type { WorkBudget } from '../work-budget.ts'
import { describeLogicalType } from './logical-types.ts'
import {
  type AvroType,
  type EnumType,
  type Field,
  isNamed,
  type NamedType,
  nameOf,
  type RecordType,
  simpleName,
  type UnionType,
} from './types.ts'

/** The writer's types that each reader's type accepts besides its own. */
const PROMOTIONS: Partial<Record<AvroType['kind'], readonly AvroType['kind'][]>> = {
  long: ['int'],
  float: ['int', 'long'],
  double: ['int', 'long', 'float'],
  bytes: ['string'],
  string: ['bytes'],
}

/** Whether the two types match, without regard to what they contain. */
export function matches(reader: AvroType, writer: AvroType): boolean {
  if (reader.kind !== writer.kind) return PROMOTIONS[reader.kind]?.includes(writer.kind) ?? false
  return !isNamed(reader) || namesMatch(reader, writer as NamedType)
}

function namesMatch(reader: NamedType, writer: NamedType): boolean {
  return (
    simpleName(reader.fullName) === simpleName(writer.fullName) || reader.aliases.includes(writer.fullName)
  )
}

/** The writer's fields that have the name of `field` or one of its aliases. */
export function writerFields(field: Field, writer: RecordType): Field[] {
  return [field.name, ...field.aliases].flatMap((name) => writer.fields.get(name) ?? [])
}

export class AvroChecker {
  /** Changes of logical types. Avro allows them, although they change the meaning of the data. */
  readonly warnings = new Set<string>()
  readonly #roles: Roles
  readonly #budget: WorkBudget
  readonly #results = new Map<NamedType, Map<NamedType, Incompatibility[]>>()

  constructor(roles: Roles, budget: WorkBudget) {
    this.#roles = roles
    this.#budget = budget
  }

  check(reader: AvroType, writer: AvroType, path: string): Incompatibility[] {
    return this.#budget.descend(() => {
      if (writer.kind === 'union') {
        const found: Incompatibility[] = []
        for (const branch of writer.branches.values()) addAll(found, this.check(reader, branch, path))
        return found
      }
      if (reader.kind === 'union') return this.#anyBranch(reader, writer, path)
      if (reader.kind !== writer.kind && !matches(reader, writer))
        return [this.#typeMismatch(reader, writer, path)]
      this.#compareLogicalTypes(reader, writer, path)
      if (reader.kind === 'array' && writer.kind === 'array')
        return this.check(reader.items, writer.items, `${path}[]`)
      if (reader.kind === 'map' && writer.kind === 'map')
        return this.check(reader.values, writer.values, `${path}{}`)
      return isNamed(reader) && isNamed(writer) ? this.#named(reader, writer) : []
    })
  }

  #anyBranch(reader: UnionType, writer: AvroType, path: string): Incompatibility[] {
    const namesake = reader.branches.get(nameOf(writer))
    const causes = namesake ? this.check(namesake, writer, path) : []
    if (namesake && causes.length === 0) return []
    this.#budget.spend(reader.branches.size)
    for (const branch of reader.branches.values())
      if (branch !== namesake && matches(branch, writer) && this.check(branch, writer, path).length === 0)
        return []
    const missing = {
      rule: 'MISSING_UNION_BRANCH',
      path,
      description: `The union in ${this.#roles.reader} has no branch that can read the ${nameOf(writer)} of ${this.#roles.writer}`,
      remedy: namesake
        ? `Make the two versions of ${nameOf(writer)} compatible`
        : `Have ${nameOf(writer)} in the union of both schemas`,
    }
    return [missing, ...causes]
  }

  #named(reader: NamedType, writer: NamedType): Incompatibility[] {
    const results = this.#results.get(reader) ?? new Map<NamedType, Incompatibility[]>()
    this.#results.set(reader, results)
    const known = results.get(writer)
    if (known) return known
    // A recursive use of the pair is compatible if everything else in it is.
    results.set(writer, [])
    this.#budget.spend(reader.aliases.length)
    const found = namesMatch(reader, writer) ? [] : [this.#nameMismatch(reader, writer)]
    if (reader.kind === 'record' && writer.kind === 'record')
      for (const field of reader.fields.values()) addAll(found, this.#field(field, reader, writer))
    if (reader.kind === 'enum' && writer.kind === 'enum') addAll(found, this.#symbols(reader, writer))
    if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.size !== writer.size)
      found.push({
        rule: 'FIXED_SIZE_MISMATCH',
        path: reader.fullName,
        description: `The size is ${reader.size} in ${this.#roles.reader} and ${writer.size} in ${this.#roles.writer}`,
        remedy: 'Keep the size, and add a new field for the other size',
      })
    results.set(writer, found)
    return found
  }

  #field(field: Field, reader: RecordType, writer: RecordType): Incompatibility[] {
    this.#budget.spend(1 + field.aliases.length)
    const path = `${reader.fullName}.${field.name}`
    const [source, other] = new Set(writerFields(field, writer))
    if (source && !other) return this.check(field.type, source.type, path)
    if (source && other)
      return [
        {
          rule: 'AMBIGUOUS_FIELD_ALIAS',
          path,
          description: `The field ${field.name} of ${this.#roles.reader} matches both ${source.name} and ${other.name} of ${this.#roles.writer}`,
          remedy: `Remove the alias ${other.name}`,
        },
      ]
    if (field.default !== undefined) return []
    return [
      {
        rule: 'READER_FIELD_MISSING_DEFAULT_VALUE',
        path,
        description: `The field ${field.name} has no default in ${this.#roles.reader} and is missing from ${this.#roles.writer}`,
        remedy: this.#roles.readerIsNew
          ? 'Give the field a default, or an alias with its former name'
          : 'Keep the field. It can be removed after a version in which it has a default',
      },
    ]
  }

  #symbols(reader: EnumType, writer: EnumType): Incompatibility[] {
    if (reader.default !== undefined) return []
    this.#budget.spend(writer.symbols.size)
    const missing = [...writer.symbols].filter((symbol) => !reader.symbols.has(symbol))
    if (missing.length === 0) return []
    return [
      {
        rule: 'MISSING_ENUM_SYMBOLS',
        path: reader.fullName,
        description: `The enum in ${this.#roles.reader} has no default and lacks the symbols ${missing.slice(0, 20).join(', ')} of ${this.#roles.writer}`,
        remedy: this.#roles.readerIsNew
          ? 'Keep the symbols, or give the enum a default'
          : 'Register a version that gives the enum a default before adding symbols',
      },
    ]
  }

  #typeMismatch(reader: AvroType, writer: AvroType, path: string): Incompatibility {
    return {
      rule: 'TYPE_MISMATCH',
      path,
      description: `The type ${nameOf(reader)} in ${this.#roles.reader} cannot read the ${nameOf(writer)} of ${this.#roles.writer}`,
      remedy: 'Keep the type, and add a new field with a default for the other type',
    }
  }

  #nameMismatch(reader: NamedType, writer: NamedType): Incompatibility {
    return {
      rule: 'NAME_MISMATCH',
      path: reader.fullName,
      description: `The ${reader.kind} is named ${reader.fullName} in ${this.#roles.reader} and ${writer.fullName} in ${this.#roles.writer}`,
      remedy: this.#roles.readerIsNew
        ? `Keep the name, or add the alias ${writer.fullName}`
        : 'Keep the name',
    }
  }

  #compareLogicalTypes(reader: AvroType, writer: AvroType, path: string): void {
    const read = describeLogicalType(reader)
    const written = describeLogicalType(writer)
    if (read && written && read !== written)
      this.warnings.add(
        `${path} is ${read} in ${this.#roles.reader} and ${written} in ${this.#roles.writer}. Avro does not convert between them, so other clients will misread the values`,
      )
  }
}
