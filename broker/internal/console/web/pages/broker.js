// One broker's configs.

import { api } from '../lib/api.js'
import { configList } from '../ui/configs.js'
import { backLink, pageHeader } from '../ui/widgets.js'

/** @param {import('../lib/page.js').Page} page */
export default function (page) {
  const resource = /** @type {const} */ ({ kind: 'broker', name: page.params.name ?? '' })
  return page.show({
    header: () => pageHeader(`Broker ${resource.name}`, backLink('/brokers', 'Brokers')),
    load: () => api('GET /console/configs', { query: resource }),
    body: (configs) => configList(page, resource, configs),
  })
}
