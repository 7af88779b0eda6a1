// One broker's history and configs.

import { api } from '../lib/api.js'
import { history } from '../ui/charts.js'
import { configList } from '../ui/configs.js'
import { backLink, pageHeader } from '../ui/widgets.js'

/** @param {import('../lib/page.js').Page} page */
export default function (page) {
  const resource = /** @type {const} */ ({ kind: 'broker', name: page.params.name ?? '' })
  const past = history(page, 'broker', resource.name)
  return page.show({
    header: () => pageHeader(`Broker ${resource.name}`, backLink('/brokers', 'Brokers')),
    load: () => api('GET /console/configs', { query: resource }),
    body: (configs) => [past.render('records', 'bytes', 'latency'), configList(page, resource, configs)],
  })
}
