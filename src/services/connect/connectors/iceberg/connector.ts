/** The Iceberg sink, which appends records to a table exactly once. `task.ts` explains how. */
import { messageOf } from '../../../../common/errors.ts'
import { defineSink, type PluginContext } from '../../api/index.ts'
import type { Catalog } from './catalog/catalog.ts'
import { FileCatalog } from './catalog/file-catalog.ts'
import { RestCatalog } from './catalog/rest-catalog.ts'
import { canonicalUrl, Storage } from './catalog/storage.ts'
import { checkTable, findTransform, type IcebergConfig, icebergConfig } from './config.ts'
import { IcebergTask } from './task.ts'

export async function openCatalog(config: IcebergConfig, context: PluginContext): Promise<Catalog> {
  if (config['iceberg.catalog.type'] === 'rest') return new RestCatalog(config, context)

  const warehouse = canonicalUrl(config['iceberg.catalog.warehouse'])
  const root = warehouse.startsWith('/') ? await context.resolvePath(warehouse) : undefined
  const location = `${warehouse}/${config['iceberg.tables'].replaceAll('.', '/')}`
  const catalog = new FileCatalog(location, new Storage(config, context, root), context)
  await catalog.checkStore()
  return catalog
}

export const icebergSink = defineSink({
  name: 'org.apache.iceberg.connect.IcebergSinkConnector',
  config: icebergConfig,
  async validate(config, context) {
    let key = config['iceberg.catalog.type'] === 'rest' ? 'iceberg.catalog.uri' : 'iceberg.catalog.warehouse'
    try {
      const table = await (await openCatalog(config, context)).load()
      key = 'iceberg.tables'
      checkTable(table?.metadata, config)
      return {}
    } catch (error) {
      return { [key]: messageOf(error) }
    }
  },
  async startTask(config, context) {
    const rounding = findTransform(context.properties, 'unix.precision', /micro|nano/i)
    if (rounding)
      context.setWarning(
        'precision',
        `The transform ${rounding} keeps only milliseconds. For exact times, give the field a timestamp type in its schema`,
      )
    return new IcebergTask(await openCatalog(config, context), config, context)
  },
})
