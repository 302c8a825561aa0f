/** A sample value of a Protobuf message. */
import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { SAMPLE_TEXT, Sampling } from '../readable/sample.ts'
import { printObject } from '../readable/scalars.ts'
import { DECIMAL, TIMESTAMP } from './from-message.ts'
import { ANY, DURATION, VALUE, WRAPPER } from './readable.ts'

const SCALARS: Partial<Record<ScalarType, string>> = {
  [ScalarType.BOOL]: 'false',
  [ScalarType.STRING]: SAMPLE_TEXT,
  [ScalarType.BYTES]: '""',
}

const scalarText = (type: ScalarType): string => SCALARS[type] ?? '0'

function fieldText(field: DescField, sampling: Sampling<DescMessage>): string {
  const item = field.message
    ? messageText(field.message, sampling)
    : field.enum
      ? JSON.stringify(field.enum.values[0]?.name)
      : scalarText(field.scalar)
  if (field.fieldKind === 'list') return `[${item}]`
  if (field.fieldKind !== 'map') return item
  return printObject([[field.mapKey === ScalarType.STRING ? 'key' : scalarText(field.mapKey), item]])
}

function messageText(type: DescMessage, sampling: Sampling<DescMessage>): string {
  const notations = new Map([
    [TIMESTAMP, sampling.times.instant],
    [DURATION, '"1s"'],
    [DECIMAL, '0'],
    [VALUE, SAMPLE_TEXT],
  ])
  const isShown = (field: DescField): boolean =>
    (field.oneof === undefined || field.oneof.fields[0] === field) &&
    !(field.message && (field.message.typeName === ANY || sampling.isEnclosing(field.message)))

  return sampling.within(type, () => {
    if (WRAPPER.test(type.typeName)) return fieldText(type.fields[0] as DescField, sampling)
    return (
      notations.get(type.typeName) ??
      printObject(type.fields.filter(isShown).map((field) => [field.name, fieldText(field, sampling)]))
    )
  })
}

export function protobufSample(type: DescMessage, nowMs: number): string {
  return messageText(type, new Sampling(nowMs))
}
