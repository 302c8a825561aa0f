/**
 * Applies one IncrementalAlterConfigs operation to a config value (KIP-339).
 *
 * APPEND and SUBTRACT apply to lists. They start from the effective value, which may be the default, and
 * remove duplicates. The resource's rules validate the result.
 */
import { errorCode } from '../../protocol/errors.ts'
import type { Problem } from '../problem.ts'
import type { ConfigDefinition } from './definition.ts'

/** The protocol's operation ids. */
export const alterOperation = { set: 0, delete: 1, append: 2, subtract: 3 } as const

/** The new value, or an error. A null value deletes the config. */
export type AlteredValue =
  { readonly ok: true; readonly value: string | null } | { readonly ok: false; readonly problem: Problem }

export interface ConfigOperation {
  readonly name: string
  readonly configOperation: number
  readonly value: string | null
}

/**
 * `current` is the effective value. `definition` is undefined for an unknown config, which supports only SET
 * and DELETE.
 */
export function alterValue(
  operation: ConfigOperation,
  definition: ConfigDefinition | undefined,
  current: string | null,
): AlteredValue {
  const { name, configOperation, value } = operation
  if (configOperation === alterOperation.delete) return { ok: true, value: null }
  if (value === null) return rejection(errorCode.INVALID_REQUEST, `Null value not supported for : ${name}`)
  switch (configOperation) {
    case alterOperation.set:
      return { ok: true, value }
    case alterOperation.append:
    case alterOperation.subtract: {
      const appends = configOperation === alterOperation.append
      if (definition?.type !== 'LIST') {
        const verb = appends ? 'APPEND' : 'SUBTRACT'
        const message = `Can't ${verb} to key ${name} because its type is not LIST.`
        return rejection(errorCode.INVALID_CONFIG, message)
      }
      return { ok: true, value: alteredList(current ?? '', value, appends) }
    }
    default:
      return rejection(errorCode.INVALID_REQUEST, `Unknown operation type ${configOperation} for : ${name}`)
  }
}

function alteredList(current: string, change: string, appends: boolean): string {
  const before = elements(current)
  const changed = elements(change)
  const after = appends ? [...before, ...changed] : before.filter((element) => !changed.includes(element))
  return [...new Set(after)].join(',')
}

function elements(list: string): string[] {
  return list
    .split(',')
    .map((element) => element.trim())
    .filter((element) => element !== '')
}

function rejection(code: number, errorMessage: string): AlteredValue {
  return { ok: false, problem: { errorCode: code, errorMessage } }
}
