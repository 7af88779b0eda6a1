schemas:
  - subject: orders-value
    file: order.avsc
topics:
  - name: orders
    partitions: 3
    records:
      - {key: alice, value: {id: 1, total: 12.5}}
      - {key: bob, value: {id: 2, total: 40}}
queues:
  - name: emails
users:
  - name: shop # for a listener with SASL, once you add one
    password-env: SHOP_PASSWORD
