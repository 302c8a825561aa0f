/** One-line bugs in the readable form and its users. The named tests must fail with each. */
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
]
