/** Confluent's option `field_meta`. As in its serializers, it counts in any file, whether or not that imports its definition. */
import { clone, create, type DescField, getExtension, type Registry } from '@bufbuild/protobuf'
import { FieldOptionsSchema, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { FileSet } from './file-set.ts'
import { interpretOptions } from './options.ts'

const NAME = 'confluent.field_meta'
let definitions: Registry | undefined

function loadDefinitions(): Registry {
  const files = new FileSet()
  return files.registryOf(files.addRoot('syntax = "proto3"; import "confluent/meta.proto";'))
}

/** The option's `params`, such as the precision and the scale of a decimal. */
export function parametersOf(field: DescField): Readonly<Record<string, string>> {
  if (field.proto.options === undefined) return {}
  definitions ??= loadDefinitions()
  const registry = definitions

  // It works on a copy, because the schema's own options decide its canonical text.
  const options = clone(FieldOptionsSchema, field.proto.options)
  const { name } = field
  interpretOptions(
    create(FileDescriptorProtoSchema, { messageType: [{ name, field: [{ name, options }] }] }),
    {
      resolve: (written) => (written.replace(/^\./, '') === NAME ? NAME : undefined),
      registry: () => registry,
    },
    // The registry accepts any value for an option whose definition is not imported.
    true,
  )
  const meta = getExtension(options as never, registry.getExtension(NAME) as never)
  return (meta as { params: Record<string, string> }).params
}
