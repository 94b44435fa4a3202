eviction:
  budgetRefused: delete
