/** Facts about Protobuf descriptors that the parser, the linker and the printer share. */
import {
  type DescriptorProto,
  type FieldDescriptorProto,
  FieldDescriptorProto_Type as Type,
} from '@bufbuild/protobuf/wkt'
import { InvalidSchemaError } from '../schema.ts'

export const FIELD_NUMBER_MAX = 2 ** 29 - 1
export const ENUM_NUMBER_MAX = 2 ** 31 - 1

export const SCALAR_TYPES: ReadonlyMap<string, Type> = new Map([
  ['double', Type.DOUBLE],
  ['float', Type.FLOAT],
  ['int32', Type.INT32],
  ['int64', Type.INT64],
  ['uint32', Type.UINT32],
  ['uint64', Type.UINT64],
  ['sint32', Type.SINT32],
  ['sint64', Type.SINT64],
  ['fixed32', Type.FIXED32],
  ['fixed64', Type.FIXED64],
  ['sfixed32', Type.SFIXED32],
  ['sfixed64', Type.SFIXED64],
  ['bool', Type.BOOL],
  ['string', Type.STRING],
  ['bytes', Type.BYTES],
])

export function scalarName(type: Type): string {
  return (Type[type] ?? 'unknown').toLowerCase()
}

/** Descriptors are proto2 messages: the default of an unset field is on the prototype. */
export function has<T extends object>(descriptor: T, field: keyof T): boolean {
  return Object.hasOwn(descriptor, field)
}

/** False for the oneof that protoc makes up for an `optional` field of proto3. */
export function isInOneof(field: FieldDescriptorProto): boolean {
  return has(field, 'oneofIndex') && !field.proto3Optional
}

export function isMapEntry(message: DescriptorProto | undefined): boolean {
  return message?.options?.mapEntry ?? false
}

export function defaultJsonName(fieldName: string): string {
  return fieldName.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase())
}

export function join(scope: string, name: string): string {
  return scope === '' ? name : `${scope}.${name}`
}

export function invalid(path: string, reason: string): InvalidSchemaError {
  return new InvalidSchemaError(
    `Invalid Protobuf schema at ${path.slice(0, 300) || 'the top level'}: ${reason}`,
  )
}
