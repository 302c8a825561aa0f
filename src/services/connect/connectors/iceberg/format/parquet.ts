/** Builds a data file in memory, from rows or from the sink's smaller files, with the metrics that its manifest needs. */
import { type ColumnChunk, parquetMetadata, type RowGroup } from 'hyparquet'
import { ByteWriter, type SchemaElement } from 'hyparquet-writer'
import { writeMetadata } from 'hyparquet-writer/src/metadata.js'
import { perSchema } from '../../../converters/values.ts'
import { Column, type Leaf } from './column.ts'
import type { Metrics } from './manifests.ts'
import { childrenOf, type Field, type StructType } from './metadata.ts'
import { type Cell, parquetTypeOf, Range, type Row, type Scalar } from './values.ts'

const MAGIC = Buffer.from('PAR1')
/** Before compression. A row group is encoded in one step, which blocks the worker's event loop. */
const ROW_GROUP_BYTES = 8 * 2 ** 20
/** What the objects of an empty column take. */
const COLUMN_OVERHEAD_BYTES = 1_024
/** As in Iceberg's own writers, so that a wide table has small manifests. */
const COLUMNS_WITH_METRICS_MAX = 100

/** Adds a cell to the leaf columns below its field. The levels are those that its parent has reached (Dremel's encoding). */
type Shredder = (columns: readonly Column[], cell: Cell, definition: number, repetition: number) => void
type Place = Omit<Leaf, 'id' | 'type'>

class ParquetSchema {
  /** The tree in pre-order. */
  readonly elements: SchemaElement[]
  readonly leaves: Leaf[] = []
  readonly shred: Shredder

  constructor({ fields }: StructType) {
    this.elements = [{ name: 'table', num_children: fields.length }]
    this.shred = this.#addGroup(fields, { path: [], definitionMax: 0, repetitionMax: 0 })
  }

  #addGroup(fields: readonly Field[], place: Place): Shredder {
    const children = fields.map((field) => ({
      shred: this.#addField(field, place),
      step: Number(!field.required),
    }))
    return (columns, cell, definition, repetition) => {
      let index = 0
      for (const { shred, step } of children) {
        const child = (cell as Row | null)?.[index++] ?? null
        shred(columns, child, child === null ? definition : definition + step, repetition)
      }
    }
  }

  #addField({ id, name, required, type }: Field, parent: Place): Shredder {
    const head = { name, field_id: id, repetition_type: required ? 'REQUIRED' : 'OPTIONAL' } as const
    const place = {
      ...parent,
      path: [...parent.path, name],
      definitionMax: parent.definitionMax + Number(!required),
    }
    if (typeof type === 'string') {
      this.elements.push({ ...head, ...parquetTypeOf(type) })
      const index = this.leaves.push({ ...place, id, type: parquetTypeOf(type) }) - 1
      return (columns, cell, definition, repetition) =>
        (columns[index] as Column).add(cell as Scalar | null, definition, repetition)
    }

    const children = childrenOf(type)
    if (type.type === 'struct') {
      this.elements.push({ ...head, num_children: children.length })
      return this.#addGroup(children, place)
    }

    const group = type.type === 'list' ? 'list' : 'key_value'
    this.elements.push(
      { ...head, converted_type: type.type === 'list' ? 'LIST' : 'MAP', num_children: 1 },
      { name: group, repetition_type: 'REPEATED', num_children: children.length },
    )
    const repetitionMax = place.repetitionMax + 1
    const shred = this.#addGroup(children, {
      path: [...place.path, group],
      definitionMax: place.definitionMax + 1,
      repetitionMax,
    })
    return (columns, cell, definition, repetition) => {
      const items = (cell ?? []) as Row
      if (items.length === 0) shred(columns, null, definition, repetition)
      for (const [index, item] of items.entries())
        shred(columns, item, definition + 1, index === 0 ? repetition : repetitionMax)
    }
  }
}

const rowCountOf = (groups: readonly RowGroup[]): bigint =>
  groups.reduce((sum, group) => sum + group.num_rows, 0n)
const parquetSchemaOf = perSchema((schema: StructType) => new ParquetSchema(schema))

export class ParquetFile {
  readonly #schema: ParquetSchema
  readonly #totals: { readonly leaf: Leaf; readonly range: Range; nullCount: number }[]
  readonly #chunks: Buffer[] = [MAGIC]
  readonly #rowGroups: RowGroup[] = []
  #writtenBytes = MAGIC.length
  #columns: Column[]
  #bufferedRows = 0
  #bufferedBytes = 0

  constructor(schema: StructType) {
    this.#schema = parquetSchemaOf(schema)
    this.#totals = this.#schema.leaves.map((leaf) => ({ leaf, range: new Range(), nullCount: 0 }))
    this.#columns = this.#schema.leaves.map((leaf) => new Column(leaf))
  }

  get memoryBytes(): number {
    return this.#writtenBytes + this.#bufferedBytes + this.#columns.length * COLUMN_OVERHEAD_BYTES
  }

  addRow(row: Row): void {
    this.#schema.shred(this.#columns, row, 0, 0)
    this.#onAdded(1)
  }

  /** `file` is a result of `finish` for the same schema. Yields after each row group. */
  *addFile(file: Buffer, rowCount: bigint): Generator<void, void> {
    const groups = parquetMetadata(new Uint8Array(file).buffer).row_groups
    if (rowCountOf(groups) !== rowCount) throw new Error('it does not have as many rows as its manifest says')
    for (const group of groups) {
      for (const [index, column] of this.#columns.entries()) {
        const chunk = group.columns[index]?.meta_data
        column.addPage(file.subarray(Number(chunk?.data_page_offset)), Number(chunk?.num_values))
      }
      this.#onAdded(Number(group.num_rows))
      yield
    }
  }

  /** It can be repeated. `hasBounds` receives the full name of a column. */
  finish(hasBounds: (column: string) => boolean): { chunks: Uint8Array[]; metrics: Metrics } {
    if (this.#bufferedRows > 0) this.#writeRowGroup()
    const rowCount = rowCountOf(this.#rowGroups)
    const footer = new ByteWriter()
    writeMetadata(footer, {
      version: 1,
      // Java ignores the statistics of strings unless this has a version.
      created_by: 'sluice version 1.0.0',
      schema: this.#schema.elements,
      num_rows: rowCount,
      row_groups: this.#rowGroups,
      metadata_length: 0,
    })
    footer.appendBytes(MAGIC)

    const measured = this.#totals
      .filter(({ leaf }) => leaf.repetitionMax === 0)
      .slice(0, COLUMNS_WITH_METRICS_MAX)
      .map((total) => ({
        ...total,
        ...(hasBounds(total.leaf.path.join('.')) && total.range.bounds(total.leaf.type)),
      }))
    const byId = <Value>(
      read: (column: (typeof measured)[number]) => Value | null | undefined,
    ): { key: number; value: Value }[] =>
      measured.flatMap((column) => {
        const value = read(column)
        return value == null ? [] : [{ key: column.leaf.id, value }]
      })
    const metrics = {
      record_count: rowCount,
      file_size_in_bytes: BigInt(this.#writtenBytes + footer.offset),
      value_counts: byId(() => rowCount),
      null_value_counts: byId(({ nullCount }) => BigInt(nullCount)),
      nan_value_counts: byId(({ leaf: { type }, range }) =>
        type.type === 'FLOAT' || type.type === 'DOUBLE' ? BigInt(range.nanCount) : null,
      ),
      lower_bounds: byId(({ lower }) => lower),
      upper_bounds: byId(({ upper }) => upper),
    }
    return { chunks: [...this.#chunks, footer.getBytes()], metrics }
  }

  #onAdded(rowCount: number): void {
    this.#bufferedRows += rowCount
    this.#bufferedBytes = this.#columns.reduce((sum, column) => sum + column.sizeBytes, 0)
    if (this.#bufferedBytes >= ROW_GROUP_BYTES) this.#writeRowGroup()
  }

  #writeRowGroup(): void {
    let uncompressedBytes = 0
    const columns = this.#totals.map((total, index): ColumnChunk => {
      const page = (this.#columns[index] as Column).toPage()
      const offset = BigInt(this.#writtenBytes)
      this.#chunks.push(page.bytes)
      this.#writtenBytes += page.bytes.length
      uncompressedBytes += page.uncompressedBytes

      const ends = page.range.ends(total.leaf.type)
      for (const end of ends) total.range.add(end)
      total.range.nanCount += page.range.nanCount
      total.nullCount += page.nullCount
      return {
        file_offset: offset,
        meta_data: {
          type: total.leaf.type.type,
          path_in_schema: total.leaf.path,
          encodings: ['PLAIN', 'RLE'],
          codec: 'ZSTD',
          num_values: BigInt(page.valueCount),
          total_uncompressed_size: BigInt(page.uncompressedBytes),
          total_compressed_size: BigInt(page.bytes.length),
          data_page_offset: offset,
          statistics: {
            null_count: BigInt(page.nullCount),
            ...(ends.length === 2 && { min_value: ends[0], max_value: ends[1] }),
            ...(total.leaf.type.type === 'BYTE_ARRAY' && {
              is_min_value_exact: false,
              is_max_value_exact: false,
            }),
          },
        },
      }
    })

    this.#rowGroups.push({
      columns,
      num_rows: BigInt(this.#bufferedRows),
      total_byte_size: BigInt(uncompressedBytes),
    })
    this.#columns = this.#schema.leaves.map((leaf) => new Column(leaf))
    this.#bufferedRows = 0
    this.#bufferedBytes = 0
  }
}
