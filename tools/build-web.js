/** Bundles the console's web application into dist/web, with the licenses of its libraries. */
import { resolve } from 'node:path'
import { build } from 'vite'

const ROOT = resolve(import.meta.dirname, '..')

export async function buildWeb() {
  // A test runner sets another value, with which React's development build would ship.
  process.env.NODE_ENV = 'production'
  await build({
    configFile: false,
    root: resolve(ROOT, 'src/services/console/web'),
    logLevel: 'warn',
    build: {
      outDir: resolve(ROOT, 'dist/web'),
      emptyOutDir: true,
      // The first versions with light-dark() and Map.groupBy.
      target: ['chrome123', 'firefox120', 'safari17.5'],
      // The content security policy allows no data: URLs.
      assetsInlineLimit: 0,
      // In kB. The main chunk has about 500.
      chunkSizeWarningLimit: 550,
      modulePreload: { polyfill: false },
      reportCompressedSize: false,
      license: { fileName: 'LICENSES.md' },
      // The libraries' "use client" is for servers that render React.
      rolldownOptions: { checks: { moduleLevelDirective: false } },
    },
  })
}
