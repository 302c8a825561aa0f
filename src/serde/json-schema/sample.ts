/** A sample value of a JSON Schema. It follows types, formats, symbols and lower bounds, but not patterns or conditions. */
import { printJson } from '../json.ts'
import { SAMPLE_TEXT, SAMPLE_UUID, Sampling } from '../readable/sample.ts'
import { printObject } from '../readable/scalars.ts'
import { isFalse, type JsonType, type SchemaNode } from './node.ts'

/** The node, those that it refers to or combines, and its first alternative that is not null. */
function partsOf(root: SchemaNode): SchemaNode[] {
  const parts = new Set([root])
  for (const { ref, allOf = [], anyOf = [], oneOf = [] } of parts) {
    const alternative = [...anyOf, ...oneOf].find(({ types }) => types?.join() !== 'null')
    for (const part of [ref, ...allOf, alternative]) if (part) parts.add(part)
  }
  return [...parts]
}

function stringText(format: string | undefined, { times }: Sampling<SchemaNode>): string {
  const formats = new Map([
    ['date-time', times.instant],
    ['date', times.date],
    ['time', times.time.replace(/"$/, 'Z"')],
    ['uuid', SAMPLE_UUID],
    ['email', '"name@example.com"'],
    ['uri', '"https://example.com"'],
  ])
  return formats.get(format ?? '') ?? SAMPLE_TEXT
}

function numberText({ minimum, exclusiveMinimum }: Partial<SchemaNode>): string {
  if (exclusiveMinimum !== undefined) return String(Math.floor(Number(exclusiveMinimum.text)) + 1)
  return minimum?.text ?? '0'
}

function nodeText(node: SchemaNode, sampling: Sampling<SchemaNode>): string {
  const parts = partsOf(node)
  const merged: Partial<SchemaNode> = Object.assign({}, ...parts.toReversed())
  const [symbol] = merged.values?.values() ?? []
  if (symbol !== undefined) return printJson(symbol)

  const isShown = (inner: SchemaNode): boolean =>
    !isFalse(inner) && !partsOf(inner).some((part) => sampling.isEnclosing(part))
  const implied: JsonType = merged.properties ? 'object' : merged.items ? 'array' : 'string'
  const type = merged.types ? (merged.types.find((one) => one !== 'null') ?? 'null') : implied
  return sampling.within(node, () => {
    switch (type) {
      case 'object': {
        const properties = new Map(parts.flatMap((part) => [...(part.properties ?? [])]))
        const shown = [...properties].filter(([, inner]) => isShown(inner))
        return printObject(shown.map(([name, inner]) => [name, nodeText(inner, sampling)]))
      }
      case 'array': {
        const items = merged.prefixItems ?? (merged.items ? [merged.items] : [])
        return `[${items.filter(isShown).map((inner) => nodeText(inner, sampling))}]`
      }
      case 'string':
        return stringText(merged.format, sampling)
      case 'boolean':
        return 'false'
      case 'null':
        return 'null'
      default:
        return numberText(merged)
    }
  })
}

export function jsonSample(root: SchemaNode, nowMs: number): string {
  return nodeText(root, new Sampling(nowMs))
}
