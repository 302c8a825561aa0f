/** The compatibility rules for objects: content models, required properties and dependencies. */
import { isJsonObject } from '../json.ts'
import { quote } from '../schema-text.ts'
import { type Comparison, relax } from './comparison.ts'
import { inPlaceSchemas } from './conjunction.ts'
import { isFalse, type SchemaNode } from './node.ts'

export function compareObjects(comparison: Comparison): void {
  const { reader, writer, budget } = comparison
  const declared = new Set<string>()
  for (const node of writer.nodes) for (const name of node.properties?.keys() ?? []) declared.add(name)
  const sizes = [
    reader.properties,
    reader.required,
    reader.patternProperties,
    reader.dependentRequired,
    reader.dependentSchemas,
  ]
  budget.spend(
    sizes.reduce((sum, list) => sum + (list?.size ?? 0), declared.size) * (1 + writer.nodes.length),
  )
  for (const [name, schema] of reader.properties ?? []) {
    if (declared.has(name)) comparison.include(comparison.check(schema, writerSchemas(comparison, name)))
    else compareAddedProperty(comparison, name, schema)
  }
  for (const name of declared) {
    if (!reader.properties?.has(name)) compareRemovedProperty(comparison, name)
    else
      for (const [pattern, schema] of reader.patternProperties ?? [])
        if (comparison.matches(pattern, name))
          comparison.include(comparison.check(schema, writerSchemas(comparison, name)))
  }
  comparePatternProperties(comparison)
  compareAdditionalProperties(comparison)
  compareRequired(comparison, declared)
  compareDependencies(comparison)
  if (
    comparison.check(
      reader.propertyNames,
      writer.nodes.map((node) => node.propertyNames),
    ).length > 0
  )
    comparison.report(
      'PROPERTY_NAMES_NARROWED',
      'propertyNames',
      `"propertyNames" is stricter in ${comparison.roles.reader} than in ${comparison.roles.writer}`,
      relax(comparison, 'propertyNames'),
    )
}

function additionalOf(node: SchemaNode): SchemaNode | undefined {
  return node.additionalProperties ?? node.unevaluatedProperties
}

/** The schemas that the writer applies to a property. A pattern that cannot be run promises nothing. */
function writerSchemas({ writer, matches }: Comparison, name: string): SchemaNode[] {
  const isDeclared = writer.nodes.some((node) => node.properties?.has(name))
  return writer.nodes.flatMap((node) => {
    const patterns = [...(node.patternProperties ?? [])].map(([pattern, schema]) => ({
      schema,
      match: matches(pattern, name),
    }))
    const own = node.properties?.get(name)
    const isAdditional = !own && patterns.every(({ match }) => match === false)
    const fallback = isDeclared ? node.additionalProperties : additionalOf(node)
    return [
      isAdditional ? fallback : own,
      ...patterns.filter(({ match }) => match).map(({ schema }) => schema),
    ].filter((schema) => schema !== undefined)
  })
}

function compareAddedProperty(comparison: Comparison, name: string, schema: SchemaNode): void {
  const { roles, check, report, isLenient } = comparison
  const written = writerSchemas(comparison, name)
  if (check(schema, written).length === 0) return
  const isOpen = written.every((other) => check(other, []).length === 0)
  if (isOpen && isLenient) return
  if (isOpen)
    report(
      'PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL',
      schema,
      `The property ${quote(name)} is only in ${roles.reader}. The object is open in ${roles.writer}, so its data may have any value under that name`,
      `${roles.readerIsNew ? 'Close objects with "additionalProperties": false from their first version' : 'Keep the property'}, or set the config "compatibilityPolicy": "LENIENT"`,
    )
  else
    report(
      'PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
      schema,
      `The property ${quote(name)} of ${roles.reader} refuses values that "additionalProperties" or "patternProperties" allow in ${roles.writer}`,
      'Let the property accept those values',
    )
}

function compareRemovedProperty(comparison: Comparison, name: string): void {
  const { reader, roles, check, report, matches } = comparison
  const patterns = [...(reader.patternProperties ?? [])].map(([pattern, schema]) => ({
    schema,
    match: matches(pattern, name),
  }))
  const applied = patterns.filter(({ match }) => match !== false).map(({ schema }) => schema)
  const fallback =
    reader.additionalProperties ??
    (declaresElsewhere(reader, name, comparison) ? undefined : reader.unevaluatedProperties)
  if (fallback && !patterns.some(({ match }) => match)) applied.push(fallback)
  const refusing = applied.find((schema) => check(schema, writerSchemas(comparison, name)).length > 0)
  if (!refusing) return
  if (isFalse(refusing))
    report(
      'PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL',
      `properties/${name}`,
      `The property ${quote(name)} of ${roles.writer} is missing from ${roles.reader}, which allows no other properties`,
      roles.readerIsNew
        ? 'Keep the property, or remove "additionalProperties": false'
        : 'Do not add the property, which consumers with the old schema would refuse',
    )
  else
    report(
      'PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL',
      `properties/${name}`,
      `The property ${quote(name)} of ${roles.writer} is missing from ${roles.reader}, whose "additionalProperties" or "patternProperties" refuse its values`,
      'Have the property in both schemas',
    )
}

/** Whether a subschema that applies to the same object declares the property, which exempts it from `unevaluatedProperties`. */
function declaresElsewhere(root: SchemaNode, name: string, { budget }: Comparison): boolean {
  if (!root.unevaluatedProperties) return false
  return inPlaceSchemas(root, budget).some((node) => node.properties?.has(name))
}

function comparePatternProperties(comparison: Comparison): void {
  const { reader, writer, roles, check, report, include } = comparison
  const written = new Map(writer.nodes.flatMap((node) => [...(node.patternProperties ?? [])]))
  comparison.budget.spend(written.size)
  for (const [pattern, schema] of reader.patternProperties ?? []) {
    if (written.has(pattern))
      include(
        check(
          schema,
          writer.nodes.map((node) => node.patternProperties?.get(pattern)),
        ),
      )
    else if (check(schema, writer.nodes.map(additionalOf)).length > 0)
      report(
        'PATTERN_PROPERTY_ADDED',
        schema,
        `Only ${roles.reader} constrains the properties that match ${quote(pattern)}`,
        relax(comparison, 'patternProperties'),
      )
  }
  for (const [pattern, schema] of written)
    if (!reader.patternProperties?.has(pattern) && check(reader.additionalProperties, [schema]).length > 0)
      report(
        'PATTERN_PROPERTY_REMOVED',
        'patternProperties',
        `The properties that match ${quote(pattern)} in ${roles.writer} are refused by "additionalProperties" in ${roles.reader}`,
        'Have the pattern in both schemas',
      )
}

function compareAdditionalProperties(comparison: Comparison): void {
  const { reader, writer, roles, check, report, include } = comparison
  const additional = reader.additionalProperties
  const found = check(additional, writer.nodes.map(additionalOf))
  if (!additional || found.length === 0) return
  report(
    isFalse(additional) ? 'ADDITIONAL_PROPERTIES_REMOVED' : 'ADDITIONAL_PROPERTIES_NARROWED',
    additional,
    `Undeclared properties that are valid in ${roles.writer} are refused by ${roles.reader}`,
    relax(comparison, 'additionalProperties'),
  )
  if (!isFalse(additional)) include(found)
}

function isAlwaysWritten({ writer }: Comparison, name: string): boolean {
  if (writer.nodes.some((node) => node.required?.has(name))) return true
  return writer.values?.every(([, value]) => !isJsonObject(value) || Object.hasOwn(value, name)) ?? false
}

function compareRequired(comparison: Comparison, declared: ReadonlySet<string>): void {
  const { reader, roles, report } = comparison
  for (const name of reader.required ?? []) {
    const schema = reader.properties?.get(name)
    // As in Confluent's registry, a default stands in for a missing property.
    if (isAlwaysWritten(comparison, name) || schema?.hasDefault || schema?.ref?.hasDefault) continue
    const isUnopen = !declared.has(name) && writerSchemas(comparison, name).length > 0
    report(
      isUnopen ? 'REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL' : 'REQUIRED_ATTRIBUTE_ADDED',
      `required/${name}`,
      `The property ${quote(name)} is required and has no default in ${roles.reader}, but data of ${roles.writer} may lack it`,
      roles.readerIsNew ? 'Make the property optional, or give it a default' : 'Keep the property required',
    )
  }
}

function compareDependencies(comparison: Comparison): void {
  const { reader, writer, roles, check, report, include, budget } = comparison
  const isNeverWritten = (name: string): boolean => writerSchemas(comparison, name).some(isFalse)
  for (const [name, needed] of reader.dependentRequired ?? []) {
    const before = new Set(writer.nodes.flatMap((node) => node.dependentRequired?.get(name) ?? []))
    budget.spend((needed.length + before.size) * (1 + writer.nodes.length))
    const added = needed.filter((other) => !before.has(other) && !isAlwaysWritten(comparison, other))
    if (added.length === 0 || isNeverWritten(name)) continue
    const kept = needed.filter((other) => before.has(other)).length
    report(
      `DEPENDENCY_ARRAY_${before.size === 0 ? 'ADDED' : kept === before.size ? 'EXTENDED' : 'CHANGED'}`,
      `dependencies/${name}`,
      `The property ${quote(name)} requires ${quote(added.join(', '))} in ${roles.reader}, but not in ${roles.writer}`,
      relax(comparison, 'dependencies'),
    )
  }
  for (const [name, schema] of reader.dependentSchemas ?? []) {
    const before = writer.nodes.flatMap((node) => node.dependentSchemas?.get(name) ?? [])
    const found = check(schema, before)
    if (found.length === 0 || isNeverWritten(name)) continue
    if (before.length > 0) include(found)
    else
      report(
        'DEPENDENCY_SCHEMA_ADDED',
        schema,
        `Only ${roles.reader} imposes a schema on objects that have the property ${quote(name)}`,
        relax(comparison, 'dependencies'),
      )
  }
}
