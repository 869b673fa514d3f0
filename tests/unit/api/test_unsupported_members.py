"""No member of a request is dropped in silence."""

from importlib import import_module

import botocore.session
import pytest
from botocore import xform_name

from cluster.api import OPERATIONS, STREAM_OPERATIONS
from cluster.core.errors import ApiError

TARGET = {"TargetTableName": "copy"}
VALID = {
    "RestoreTableFromBackup": {
        **TARGET,
        "BackupArn": "arn:aws:dynamodb:local-1:123456789012:table/old/backup/01700000000000-0123abcd",
    },
    "RestoreTableToPointInTime": {**TARGET, "SourceTableName": "old", "UseLatestRestorableTime": True},
}


@pytest.mark.parametrize(("service", "served"), [("dynamodb", OPERATIONS), ("dynamodbstreams", STREAM_OPERATIONS)])
def test_each_member_of_botocores_model_is_read_or_refused_by_name(service, served):
    model = botocore.session.get_session().get_service_model(service)
    for name in served.keys() & set(model.operation_names):
        for member in model.operation_model(name).input_shape.members:
            if all(field.name != member for field in import_module(f"cluster.api.{xform_name(name)}").FIELDS.fields):
                with pytest.raises(ApiError, match=f"{member} is not supported"):
                    served[name].check({**VALID.get(name, {}), member: [{}]})


@pytest.mark.parametrize("body", [{"Limit": 101}, {"ExclusiveStartStreamArn": "x" * 40}])
def test_list_streams_validates_its_page(body):
    with pytest.raises(ApiError) as refused:
        STREAM_OPERATIONS["ListStreams"].check(body)
    assert refused.value.kind == "ValidationException"
