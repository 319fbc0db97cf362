version: 2
models:
  - name: revenue
    description: What each customer has spent
    config:
      materialized: table
      contract: {enforced: true}
      indexes: [{columns: [total]}]
      grants: {select: [public]}
    columns:
      - {name: name, data_type: text, description: Who bought, constraints: [{type: primary_key}], data_tests: [unique]}
      - {name: order_count, data_type: bigint, constraints: [{type: check, expression: order_count > 0}]}
      - {name: total, data_type: "numeric(12,2)", data_tests: [not_null]}
  - name: merged_orders
    columns:
      - name: id
        data_tests: [unique]
      - name: customer_id
        data_tests:
          - relationships: {arguments: {to: "ref('customers')", field: id}}
          - accepted_values: {arguments: {values: [1, 2]}}
