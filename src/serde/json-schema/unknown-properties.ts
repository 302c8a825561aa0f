/**
 * Finds misspelt properties, which JSON Schema accepts because an object is open by default.
 *
 * A property is unknown if the schema lists the object's properties, none of its subschemas lists this one, and none says
 * anything about other properties.
 */
import { isJsonObject, type Json } from '../json.ts'
import { SerdeError } from '../schema.ts'
import { quote } from '../schema-text.ts'
import { located } from '../value-checks.ts'
import type { WorkBudget } from '../work-budget.ts'
import { allowsType } from './conjunction.ts'
import type { SchemaNode } from './node.ts'

export function rejectUnknownProperties(
  schemas: readonly SchemaNode[],
  json: Json,
  budget: WorkBudget,
): void {
  if (!Array.isArray(json) && !isJsonObject(json)) return
  const nodes = applicable(schemas, Array.isArray(json) ? 'array' : 'object', budget)
  if (nodes.length === 0 || nodes.some(isFreeForm)) return

  const isListed =
    !Array.isArray(json) && nodes.some((node) => node.properties?.size) && !nodes.some(admitsOthers)
  for (const [step, item] of Array.isArray(json) ? json.entries() : Object.entries(json)) {
    budget.spend(nodes.length)
    const children = nodes.flatMap((node) => childrenOf(node, step))
    if (isListed && children.length === 0 && !nodes.some((node) => node.required?.has(step as string)))
      throw new SerdeError(
        `the schema has no property ${quote(step as string)}. To allow any, set additionalProperties to true`,
      )
    try {
      rejectUnknownProperties(children, item, budget)
    } catch (error) {
      throw located(error, step)
    }
  }
}

/** The subschemas that may describe the same value as `node`. */
function partsOf(node: SchemaNode): SchemaNode[] {
  const { ref, allOf, anyOf, oneOf, dependentSchemas } = node
  return [ref, node.if, node.then, node.else, allOf, anyOf, oneOf, [...(dependentSchemas?.values() ?? [])]]
    .flat()
    .filter((part) => part !== undefined)
}

function applicable(
  schemas: readonly SchemaNode[],
  type: 'array' | 'object',
  budget: WorkBudget,
): SchemaNode[] {
  const fits = (node: SchemaNode): boolean => allowsType(node, type)
  const reached = new Set(schemas.filter(fits))
  for (const node of reached) {
    const parts = partsOf(node)
    budget.spend(1 + parts.length)
    for (const part of parts.filter(fits)) reached.add(part)
  }
  return [...reached]
}

/** Such as `true` or `{"type": "object"}`. As one of several branches, it admits whatever the others do not list. */
function isFreeForm(node: SchemaNode): boolean {
  const { properties, required, additionalProperties, patternProperties, items, prefixItems } = node
  const structure =
    properties ?? required ?? additionalProperties ?? patternProperties ?? items ?? prefixItems
  return structure === undefined && partsOf(node).length === 0
}

/** If the keyword is `false`, validation reports the property. */
function admitsOthers(node: SchemaNode): boolean {
  const { additionalProperties, patternProperties, unevaluatedProperties, propertyNames } = node
  return (additionalProperties ?? patternProperties ?? unevaluatedProperties ?? propertyNames) !== undefined
}

function childrenOf(node: SchemaNode, step: string | number): SchemaNode[] {
  if (typeof step === 'number') return [node.prefixItems?.[step] ?? node.items ?? []].flat()
  // Without running the patterns, the schema of a property that is not listed is uncertain.
  return [
    node.properties?.get(step) ?? (node.patternProperties ? [] : node.additionalProperties) ?? [],
  ].flat()
}
