/**
 * Typed accessors for a resolved config.
 *
 * A stored value that no longer parses, because older rules accepted it, falls back to the default instead of
 * stopping the broker. Requesting the wrong type is a bug and throws.
 */
import type { ConfigDefinition } from './definition.ts'
import { parseConfigValue } from './parse-value.ts'
import type { ResolvedConfig } from './resolve.ts'
import type { ConfigValue } from './validator.ts'

const LONG_MAX = 9_223_372_036_854_775_807n

/** Null if there is no value and no default. */
export function typedValue(resolved: ResolvedConfig): ConfigValue | null {
  const { definition, value } = resolved
  if (value !== null) {
    const parsed = parseConfigValue(definition, value)
    if (parsed.ok) return parsed.value
  }
  return defaultValue(definition)
}

function defaultValue(definition: ConfigDefinition): ConfigValue | null {
  if (definition.default === null) return null
  const parsed = parseConfigValue(definition, definition.default)
  return parsed.ok ? parsed.value : null
}

function wrongType(resolved: ResolvedConfig, wanted: string): Error {
  return new Error(`Config ${resolved.definition.name} is not of type ${wanted}`)
}

/** Reads a SHORT, INT, LONG or DOUBLE. The LONG maximum means unlimited and becomes Infinity. */
export function numberValue(resolved: ResolvedConfig): number {
  const value = typedValue(resolved)
  if (typeof value === 'number') return value
  if (typeof value !== 'bigint') throw wrongType(resolved, 'number')
  return value === LONG_MAX ? Number.POSITIVE_INFINITY : Number(value)
}

export function booleanValue(resolved: ResolvedConfig): boolean {
  const value = typedValue(resolved)
  if (typeof value !== 'boolean') throw wrongType(resolved, 'boolean')
  return value
}

/** Reads a STRING, CLASS or PASSWORD. Null if there is no value. */
export function textValue(resolved: ResolvedConfig): string | null {
  const value = typedValue(resolved)
  if (value !== null && typeof value !== 'string') throw wrongType(resolved, 'text')
  return value
}

/** Preserves the order of the elements. */
export function listValue(resolved: ResolvedConfig): readonly string[] {
  const value = typedValue(resolved)
  if (value === null) return []
  if (typeof value !== 'object') throw wrongType(resolved, 'list')
  return value
}
