/** A sample value of an Avro type. */

import { SAMPLE_TEXT, SAMPLE_UUID, Sampling } from '../readable/sample.ts'
import { parseReadable } from '../readable/scalars.ts'
import { SerdeError } from '../schema.ts'
import { type Datum, wrap } from './datum.ts'
import { logicalTypeOf } from './logical-types.ts'
import { printReadable, readReadable, timeOf } from './readable.ts'
import type { AvroType, UnionType } from './types.ts'

const FIXED_BYTES_MAX = 1_024

function scalarText(type: Exclude<AvroType, UnionType>, { times }: Sampling<AvroType>): string {
  const logical = String(type.properties.logicalType)
  if (timeOf(type)) {
    if (logical === 'date') return times.date
    if (logical.startsWith('time-')) return times.time
    return logical.startsWith('local-') ? times.local : times.instant
  }

  switch (type.kind) {
    case 'null':
      return 'null'
    case 'boolean':
      return 'false'
    case 'string':
      return logical === 'uuid' ? SAMPLE_UUID : SAMPLE_TEXT
    case 'enum':
      return JSON.stringify([...type.symbols][0] ?? '')
    case 'bytes':
      return logicalTypeOf(type) ? '0' : '""'
    case 'fixed':
      if (type.size > FIXED_BYTES_MAX) throw new SerdeError(`${type.fullName} is too large for a sample`)
      return logicalTypeOf(type) ? '0' : `"${Buffer.alloc(type.size).toString('base64')}"`
    default:
      return '0'
  }
}

function sampleDatum(type: AvroType, sampling: Sampling<AvroType>): Datum {
  const recurs = (inner: AvroType): boolean => sampling.isEnclosing(inner)
  return sampling.within(type, () => {
    switch (type.kind) {
      case 'union': {
        const branch = [...type.branches.values()].find((one) => one.kind !== 'null' && !recurs(one))
        return branch ? wrap(branch, sampleDatum(branch, sampling)) : null
      }
      case 'record':
        return Object.fromEntries(
          Array.from(type.fields.values(), (field) => [field.key, sampleDatum(field.type, sampling)]),
        )
      case 'array':
        return recurs(type.items) ? [] : [sampleDatum(type.items, sampling)]
      case 'map':
        return recurs(type.values) ? {} : { key: sampleDatum(type.values, sampling) }
      default:
        return readReadable(type, parseReadable(scalarText(type, sampling)))
    }
  })
}

export function avroSample(type: AvroType, nowMs: number): string {
  return printReadable(type, sampleDatum(type, new Sampling(nowMs)))
}
