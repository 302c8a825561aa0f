/** Validates values with ajv. It receives the resolved graph as one document, so it resolves no URI itself. */

import { Ajv2020, type ErrorObject, type Options, type ValidateFunction } from 'ajv/dist/2020.js'
import { fullFormats } from 'ajv-formats/dist/formats.js'
import { messageOf } from '../../common/errors.ts'
import { withBlame } from '../../common/failures.ts'
import { parseJson, printJson } from '../json.ts'
import { VALIDATED_SUBSCHEMAS_MAX, VALUE_DEPTH_MAX, WORK_STEPS_MAX } from '../limits.ts'
import { SerdeError } from '../schema.ts'
import { quote } from '../schema-text.ts'
import { Decimal } from '../values.ts'
import { WorkBudget } from '../work-budget.ts'
import { valueKey } from './keywords.ts'
import {
  COUNT_KEYWORDS,
  isFalse,
  NUMBER_KEYWORDS,
  SCHEMA_KEYWORDS,
  SCHEMA_LIST_KEYWORDS,
  SCHEMA_MAP_KEYWORDS,
  type SchemaNode,
} from './node.ts'
import { Patterns } from './patterns.ts'
import { isMultiple } from './value-rules.ts'

/** The other formats are annotations. Some of their expressions backtrack. */
const FORMATS = ['date', 'time', 'date-time', 'duration', 'email', 'ipv4', 'ipv6', 'uuid'] as const
export const STEPS_PER_CHARACTER = 20

/** The returned function throws a `SerdeError` if the JSON text is not valid under the schema. */
export function compileValidator(root: SchemaNode): (text: string) => void {
  const patterns = new Patterns()
  let budget = new WorkBudget()
  const regExp = (pattern: string) => ({
    test: (text: string) => patterns.test(pattern, text, budget) === true,
    // ajv identifies a pattern by this.
    toString: () => pattern,
  })
  const ajv = new Ajv2020({
    strict: false,
    meta: false,
    validateSchema: false,
    logger: false,
    inlineRefs: false,
    ownProperties: true,
    formats: Object.fromEntries(FORMATS.map((name) => [name, fullFormats[name]])),
    code: { regExp: Object.assign(regExp, { code: 're2' }), optimize: false },
  } satisfies Options)
  ajv.addKeyword({
    keyword: 'spend',
    errors: false,
    before: '$ref',
    validate: (steps: number) => spend(steps),
  })
  replaceKeywords(ajv)
  const spend = (steps: number): boolean => {
    budget.spend(steps)
    return true
  }
  let validate: ValidateFunction
  try {
    validate = ajv.compile(bundle(root, (pattern) => patterns.compile(pattern, budget) !== null))
  } catch (error) {
    // Fail every call without compiling again.
    return () => {
      throw withBlame(
        new SerdeError(`the schema is too complex to validate with: ${messageOf(error)}`),
        'setup',
      )
    }
  }
  return (text) => {
    budget = new WorkBudget(WORK_STEPS_MAX + STEPS_PER_CHARACTER * text.length)
    if (!validate(JSON.parse(text))) throw new SerdeError(describe(validate.errors ?? []))
  }
}

/** ajv's `uniqueItems` takes quadratic time, and its `multipleOf` finds that 0.07 is no multiple of 0.01. */
function replaceKeywords(ajv: Ajv2020): void {
  ajv.removeKeyword('uniqueItems').addKeyword({
    keyword: 'uniqueItems',
    type: 'array',
    errors: false,
    error: { message: 'must not have duplicate items' },
    validate: (_: boolean, items: unknown[]) =>
      new Set(items.map((item) => valueKey(parseJson(JSON.stringify(item), VALUE_DEPTH_MAX)))).size ===
      items.length,
  })
  ajv.removeKeyword('multipleOf').addKeyword({
    keyword: 'multipleOf',
    type: 'number',
    errors: false,
    error: { message: ({ schema }) => `must be a multiple of ${schema}` },
    validate: (step: number, value: number) => isMultiple(Decimal.from(value), Decimal.from(step)),
  })
}

function bundle(root: SchemaNode, canRun: (pattern: string) => boolean): object {
  const targets = new Map([[root, 0]])
  let size = 0
  const print = (node: SchemaNode): Record<string, unknown> | false => {
    if (++size > VALIDATED_SUBSCHEMAS_MAX)
      throw new SerdeError(`it has more than ${VALIDATED_SUBSCHEMAS_MAX} subschemas`)
    if (isFalse(node) || node.values?.size === 0) return false
    const schema = assertionsOf(node)
    if (node.ref && !targets.has(node.ref)) targets.set(node.ref, targets.size)
    if (node.ref) schema.$ref = `#/$defs/${targets.get(node.ref)}`
    if (node.pattern !== undefined && canRun(node.pattern)) schema.pattern = node.pattern
    for (const keyword of SCHEMA_KEYWORDS) schema[keyword] = node[keyword] && print(node[keyword])
    for (const keyword of SCHEMA_LIST_KEYWORDS) schema[keyword] = node[keyword]?.map(print)
    for (const keyword of SCHEMA_MAP_KEYWORDS) {
      const members = [...(node[keyword] ?? [])].filter(
        ([name]) => keyword !== 'patternProperties' || canRun(name),
      )
      if (members.length > 0)
        schema[keyword] = Object.fromEntries(members.map(([name, child]) => [name, print(child)]))
    }
    // Without all patterns, there is no telling which properties are additional.
    if ([...(node.patternProperties?.keys() ?? [])].some((pattern) => !canRun(pattern)))
      schema.additionalProperties = true
    return Object.fromEntries(Object.entries(schema).filter(([, value]) => value !== undefined))
  }
  const $defs: Record<number, unknown> = {}
  for (const [node, index] of targets) {
    const sizeBefore = size
    const schema = print(node)
    // References can make validation exponential, so each use of one is counted.
    $defs[index] = schema && { ...schema, spend: Math.ceil((size - sizeBefore) / 10) }
  }
  return { $defs, $ref: '#/$defs/0' }
}

function assertionsOf(node: SchemaNode): Record<string, unknown> {
  return {
    type: node.types,
    enum: node.values && [...node.values.values()].map((value) => JSON.parse(printJson(value))),
    format: FORMATS.find((format) => format === node.format),
    uniqueItems: node.uniqueItems || undefined,
    required: node.required && [...node.required],
    dependentRequired: node.dependentRequired && Object.fromEntries(node.dependentRequired),
    ...Object.fromEntries(COUNT_KEYWORDS.map((keyword) => [keyword, node[keyword]])),
    ...Object.fromEntries(
      NUMBER_KEYWORDS.map((keyword) => [keyword, node[keyword] && Number(node[keyword].text)]),
    ),
  }
}

/** After a failed `oneOf`, the error that is deepest in the value is the most telling. */
function describe(errors: readonly ErrorObject[]): string {
  const { instancePath, message, params } = errors.reduce((best, error) =>
    error.instancePath.length >= best.instancePath.length ? error : best,
  )
  const property = params.additionalProperty ?? params.unevaluatedProperty
  return `${instancePath === '' ? 'it' : quote(instancePath)} ${message}${property === undefined ? '' : `, such as ${quote(property)}`}`
}
