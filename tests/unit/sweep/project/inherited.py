from any_backend import Reserving


class TestDynamoDb(Reserving):
    pass
