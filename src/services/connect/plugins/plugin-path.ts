/** Loads the plugins on `plugin.path`: modules, npm packages, and directories of either. */

import { existsSync } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { messageOf } from '../../../common/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { type AnyPlugin, entryOf, type PluginEntry } from './plugins.ts'

const MODULE = /\.[cm]?[jt]s$/
const FACTORIES: Readonly<Record<AnyPlugin['type'], string>> = {
  source: 'startTask',
  sink: 'startTask',
  converter: 'create',
  transformation: 'create',
  predicate: 'create',
}

function isPlugin(value: unknown): value is AnyPlugin {
  const plugin = (value ?? {}) as AnyPlugin
  return (
    typeof plugin.name === 'string' &&
    typeof plugin.config?.keys === 'object' &&
    typeof Reflect.get(plugin, FACTORIES[plugin.type]) === 'function'
  )
}

function exportedPath(exports: unknown): string | undefined {
  if (typeof exports !== 'object' || exports === null)
    return typeof exports === 'string' ? exports : undefined
  const conditions = ['.', 'node', 'import', 'default', 'require']
  return conditions.map((name) => exportedPath(Reflect.get(exports, name))).find(Boolean)
}

/** Null for a directory that is no package, or a project that only lists dependencies. */
async function findMain(directory: string): Promise<string | null> {
  const manifest = join(directory, 'package.json')
  if (!existsSync(manifest)) return null
  const text = await readFile(manifest, 'utf8')
  const { exports, main } = JSON.parse(text) as { exports?: unknown; main?: string }
  const path = join(directory, exportedPath(exports) ?? main ?? 'index.js')
  return existsSync(path) ? path : null
}

async function modulesAt(path: string, log: Log): Promise<string[]> {
  if (!(await stat(path)).isDirectory()) return [path]
  const main = await findMain(path)
  if (main !== null) return [main]
  const modules: string[] = []
  for (const name of (await readdir(path)).sort()) {
    const child = join(path, name)
    const module = MODULE.test(name) ? child : await findMain(child)
    if (module !== null) modules.push(module)
    else if (name.endsWith('.jar')) log.warn(`Skipped ${child}: a Java plugin needs Kafka's own worker`)
  }
  return modules.filter((module) => !/\.(test|d)\.\w+$/.test(basename(module)))
}

export async function loadPluginPath(paths: readonly string[], log: Log): Promise<PluginEntry[]> {
  const plugins = new Map<string, AnyPlugin>()
  for (const path of paths)
    try {
      for (const module of await modulesAt(resolve(path), log)) {
        const exported: Record<string, unknown> = await import(pathToFileURL(module).href)
        // A CommonJS module's exports are the properties of its default export.
        const found = [...Object.values(exported), ...Object.values(exported.default ?? {})].filter(isPlugin)
        if (found.length === 0) log.warn(`${module} exports no plugin`)
        for (const plugin of found) {
          if ((plugins.get(plugin.name) ?? plugin) !== plugin)
            throw new Error(`two plugins are called ${plugin.name}`)
          plugins.set(plugin.name, plugin)
        }
      }
    } catch (error) {
      throw new Error(`plugin.path: cannot load ${path}: ${messageOf(error)}`)
    }
  if (plugins.size > 0) log.info(`Loaded plugins: ${[...plugins.keys()].join(', ')}`)
  return [...plugins.values()].map(entryOf)
}
