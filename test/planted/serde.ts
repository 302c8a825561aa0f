/** One-line bugs in schemas, the readable form and their users. The named tests must fail with each. */
export const bugs = [
  {
    name: 'a decimal is read through a double',
    file: 'src/serde/readable/scalars.ts',
    from: 'Decimal.from(json.text)',
    to: 'Decimal.from(Number(json.text))',
    tests: ['test/serde/readable.test.ts'],
  },
  {
    name: "a plain map is taken for the name of a union's branch",
    file: 'src/serde/avro/readable.ts',
    from: "if (new Set(kinds).size < kinds.length) byKind.delete('object')",
    to: '',
    tests: ['test/serde/readable.test.ts'],
  },
  {
    name: 'the timestamp of a copied record is taken for seconds',
    file: 'src/formats/record-json.ts',
    from: 'offset === undefined && ',
    to: '',
    tests: ['test/serde/cli.test.ts'],
  },
  {
    name: 'a file that is not imported hides an imported type',
    file: 'src/serde/protobuf/linker.ts',
    from: 'if (imported) return imported',
    to: '',
    tests: ['test/serde/protobuf-imports.test.ts'],
  },
  {
    name: 'a difference deep in a JSON Schema does not reach its root',
    file: 'src/serde/json-schema/sameness.ts',
    from: 'for (const parent of pair.parents) pending.push(parent)',
    to: '',
    tests: ['test/serde/json-schema-unchanged.test.ts'],
  },
  {
    name: 'a lookup validates the schema as if it were new',
    file: 'src/services/registry/candidate.ts',
    from: 'const isNew = !isStored && ',
    to: 'const isNew = ',
    tests: ['test/services/registry/stored-schemas.test.ts'],
  },
]
